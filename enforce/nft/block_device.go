package nft

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// SetDevices sets the list of all devices whose packets reach neither a bridge nor this node's own network stack, and returns when their
// chains are in the kernel. The chains are in a table of the family netdev. It is created for the first device, and kept when the last one
// has gone. If the first call after Adopt has no devices, it deletes the table that an earlier process left, unless XDP programs must stay
// attached: the table has their ids. A device that has vanished and a kernel that refuses the rules are not errors: Unenforced returns such
// devices, and the next call tries again.
func (k *Kernel) SetDevices(ctx context.Context, list []Device) error {
	k.deviceMu.Lock()
	defer k.deviceMu.Unlock()
	first, err := k.listDevices(list)
	if err != nil {
		return err
	}
	unneeded := first && len(list) == 0
	if unneeded {
		if err := k.syncXDP(ctx); err != nil {
			return err
		}
	}
	if err := k.hookDevices(ctx, unneeded); err != nil {
		return err
	}
	return k.syncXDP(ctx)
}

// listDevices records the list of devices, and reports whether it is the first one.
func (k *Kernel) listDevices(list []Device) (first bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted {
		return false, ErrNotAdopted
	}
	k.xdp.read = make(map[string]Device)
	for _, d := range list {
		if d.Path == Read {
			k.xdp.read[d.Name] = d
		}
	}
	return k.devices.set(list), nil
}

// hookDevices brings the chains of devices up to date. Blocks wait for that only if the table has to be created or deleted.
func (k *Kernel) hookDevices(ctx context.Context, unneeded bool) error {
	k.devices.mu.Lock()
	if !k.devices.due {
		defer k.devices.mu.Unlock()
		return k.devices.hook(ctx)
	}
	k.devices.mu.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	if unneeded && len(k.xdp.left) == 0 {
		return k.bringDevices(ctx, k.dropDevices)
	}
	return k.bringDevices(ctx, nil)
}

// Unenforced returns the devices on which blocks are not fully in force, with the reason.
func (k *Kernel) Unenforced() map[string]error { return k.devices.unenforced() }

// bringDevices brings the table and the chains of devices up to date. remove deletes the table if there are no devices; if remove is nil,
// the table stays. After a success, the caller must call syncXDP.
func (k *Kernel) bringDevices(ctx context.Context, remove func(context.Context) error) error {
	err := k.driver.bringDevices(ctx, true, k.addDevices, remove)
	k.xdp.due = k.xdp.due || err == nil
	return err
}

// dropDevices deletes the table of devices.
func (k *Kernel) dropDevices(ctx context.Context) error {
	if _, err := k.connected(); err != nil {
		return err
	}
	b := k.writer()
	b.Clear(ruleset.Netdev)
	if err := k.commit(ctx, &b.Batch); err != nil {
		return err
	}
	maps.DeleteFunc(k.sets, func(id nftset.ID, _ *nftset.Live) bool { return id.Family == ruleset.Netdev })
	return nil
}

// addDevices creates the table of devices with all elements that the other tables have. It neither reads nor writes the other tables.
func (k *Kernel) addDevices(ctx context.Context) (*ruleset.Table, error) {
	if _, err := k.connected(); err != nil {
		return nil, err
	}
	k.devices.mu.Lock()
	err := k.readPrograms(ctx) // their ids are in the old table, which is deleted below
	k.devices.mu.Unlock()
	if err != nil {
		return nil, err
	}
	sets, elements := maps.Clone(k.sets), make(nftset.Grouped)
	for id, s := range k.sets {
		// the table of bridges has all sets
		if at := (nftset.ID{Family: ruleset.Netdev, Base: id.Base}); id.Family == ruleset.Bridge && id.Base.In(ruleset.Netdev) {
			sets[at] = &nftset.Live{Name: id.Base.Name(1), Generation: 1, Size: s.Size, Count: s.Count}
		}
	}
	var treatments []enforce.Treatment
	for e := range k.shadow {
		c, err := k.locate(e)
		if err != nil {
			return nil, err
		}
		if c.Base.Kind == nftset.Chain {
			treatments = append(treatments, e.Treatment)
			continue
		}
		elements.Put(ruleset.DeviceTables(), c.Base, nfnetlink.Element{Key: c.Key, Chain: c.Chain})
	}
	have := k.tables.Clone()
	maps.Copy(have, ruleset.New(ruleset.DeviceTables()))
	want := blocklayout.Declare(append(ruleset.DeviceTables(), k.families...), have, k.sets, sets)

	b := &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: ruleset.DeviceTables()}
	b.Clear(ruleset.Netdev) // after refused changes, an old table may be left, with blocks that were lifted since
	if err := k.commit(ctx, &b.Batch); err != nil {
		return nil, err
	}
	in := blocklayout.Inspection{Families: ruleset.DeviceTables(),
		Want: want.With(blocklayout.DeclareTreatments(ruleset.DeviceTables(), treatments)), Sets: sets,
		Lacking: elements}
	if err := k.repair(ctx, in, k.commit); err != nil {
		return nil, err
	}
	k.sets, k.xdp.recorded = sets, false
	return want[ruleset.Netdev], nil
}

// checkDevices appends what is wrong with the chains and XDP programs of existing devices.
func (k *Kernel) checkDevices(ctx context.Context, problems []string) ([]string, error) {
	k.deviceMu.Lock()
	defer k.deviceMu.Unlock()
	k.mu.Lock()
	checked := k.adopted && k.want == nil && k.hasDevices()
	k.mu.Unlock()
	if !checked {
		return problems, nil
	}
	chains, err := k.devices.check(ctx)
	if err != nil {
		return problems, fmt.Errorf("check devices: %w", err)
	}
	programs, err := k.checkXDP(ctx)
	if err != nil {
		return problems, fmt.Errorf("check devices: %w", err)
	}
	problems = slices.Concat(problems, chains, programs)
	slices.Sort(problems)
	return problems, nil
}
