package nft

import (
	"context"
	"maps"

	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// SetDevices sets the list of all devices whose packets reach neither a bridge nor this node's own network stack. If lists are loaded for
// devices, it returns when the chains of the devices are in the kernel. It does not wait for a load: if lists must be loaded for the first
// device, or removed after the last, Due returns true until Bring has done it.
func (k *Lists) SetDevices(ctx context.Context, list []Device) error {
	d := &k.devices
	d.set(list)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hook(ctx)
}

// Due reports whether Bring has something to do because devices came or went.
func (k *Lists) Due() bool {
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	return k.devices.due
}

// Unenforced returns the devices on which lists are not in force, with the reason.
func (k *Lists) Unenforced() map[string]error { return k.devices.unenforced() }

// addDevices creates the table of devices and loads what the other tables have. It neither reads nor writes the other tables. Sets whose
// content is not known stay empty.
func (k *Lists) addDevices(ctx context.Context) (*ruleset.Table, error) {
	w := k.begin(ctx, k.live)
	w.Families = ruleset.DeviceTables()
	w.Clear(ruleset.Netdev)
	k.abandoned = nil
	declare := func(sets []listlayout.Set) ruleset.Ruleset {
		return ruleset.Ruleset{ruleset.Netdev: listlayout.Declare(append(ruleset.DeviceTables(), k.families...), sets)[ruleset.Netdev]}
	}
	have, want := w.Create(nil, declare(nil)), declare(inForce(k.live, k.legacy))
	for _, s := range k.legacy {
		w.AddSet(ruleset.Netdev, s.Name, s.Base.Spec(1))
	}
	for b, s := range k.live {
		w.addListSet(b, s)
	}
	for e := range eachOnce(k.have) {
		if b, key := listlayout.KeyOf(e); k.live[b] != nil {
			w.put(w.add, b, key)
		}
		if w.err != nil {
			return nil, w.err
		}
	}
	w.Replace(w.Create(have, want), want)
	w.flush()
	return want[ruleset.Netdev], w.err
}

// dropDevices deletes the table of devices, which no device needs any more. If sets are large, it only removes the rules that use them, and
// Sweep deletes the table.
func (k *Lists) dropDevices(ctx context.Context) error {
	large := false
	for s := range maps.Values(k.live) {
		large = large || s.Count > smallSet
	}
	w := k.begin(ctx, nil)
	w.Families = ruleset.DeviceTables()
	if large {
		w.Replace(k.tables, listlayout.Declare(k.families, nil)) // no rule looks into its sets any more
	} else {
		w.Clear(ruleset.Netdev)
	}
	if w.flush(); w.err == nil && large {
		k.abandoned = &waste{sets: k.live, had: k.have, families: ruleset.DeviceTables()}
	}
	return w.err
}
