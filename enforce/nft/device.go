package nft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// devices has what a Kernel or Lists must know about devices whose packets reach neither a bridge nor the node's own network stack. The
// rules for them are in a table of family netdev, which is created for the first such device. It has the same elements as the other tables,
// and changes in the same transactions. Only the base chains, which belong to single devices (hooks), change in transactions of their own,
// because the kernel refuses a transaction if a device in it has just gone.
//
// devices has a lock and a connection of its own, so that a new device gets its chains while a list is loading.
type devices struct {
	hooks

	mu       sync.Mutex // guards hooks and the fields below; taken alone, or after the lock of the Kernel or Lists
	blocking bool       // something is blocked; if not, no table is needed
	ready    bool       // the table has what the others have, so that the base chains may lead there
	due      bool       // devices came or went, and the table is missing or not needed any more
	// refused is why the kernel refused the table, or something that all devices need; nil if it did not.
	refused error
	noXDP   map[string]error // devices whose XDP program could not be attached or detached, and why
}

var errDevicesNotReady = errors.New("the rules are not loaded for it yet")

func (d *devices) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hangUp()
}

// set replaces the list of devices, and reports whether it is the first one.
func (d *devices) set(list []Device) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first = d.list == nil
	d.list = append(make([]Device, 0, len(list)), list...)
	d.due = d.due || first || d.missing() || d.unneeded() || d.refused != nil
	return first
}

func (d *devices) missing() bool { return len(d.list) > 0 && d.blocking && !d.ready }

func (d *devices) unneeded() bool { return d.list != nil && len(d.list) == 0 && d.ready }

// hook creates the base chains of the devices, if the table has the chains to which they lead. A refusal by the kernel is not an error,
// because guests on bridges must not wait for devices: unenforced returns it. The caller holds mu.
func (d *devices) hook(ctx context.Context) error {
	if !d.ready || d.list == nil {
		return nil
	}
	err := d.bring(ctx)
	if err == nil {
		d.refused = nil
	}
	return d.tolerate(ctx, err)
}

// tolerate records a refusal by the kernel and returns nil. Other errors are returned. The caller holds mu.
func (d *devices) tolerate(ctx context.Context, err error) error {
	if !isRefusal(err) {
		return err
	}
	if d.refused == nil {
		d.opts.Logger.ErrorContext(ctx, "the kernel refuses rules on devices", "table", d.opts.Table, "devices", len(d.list), "error", err)
	}
	d.refused = err
	return nil
}

// isRefusal reports whether the kernel refused a transaction, as opposed to a failed exchange with it.
func isRefusal(err error) bool {
	_, refused := errors.AsType[*nfnetlink.RefusedError](err)
	return refused || errors.Is(err, errNotKept)
}

// unenforced returns the devices on which rules are not in force, with the reason.
func (d *devices) unenforced() map[string]error {
	d.mu.Lock()
	defer d.mu.Unlock()
	why := d.refused
	if why == nil && !d.ready {
		why = errDevicesNotReady
	}
	switch {
	case !d.blocking:
		return nil
	case why == nil:
		if len(d.noXDP) == 0 {
			return maps.Clone(d.unenforceable)
		}
		open := maps.Clone(d.noXDP)
		for name, why := range d.unenforceable {
			open[name] = cmp.Or(open[name], why)
		}
		return open
	}
	open := make(map[string]error, len(d.list))
	for _, device := range d.list {
		open[device.Name] = why
	}
	return open
}

// check returns what is wrong with the base chains of existing devices.
func (d *devices) check(ctx context.Context) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.ready || d.refused != nil || d.list == nil {
		return nil, nil
	}
	return d.hooks.check(ctx)
}

// hasDevices reports whether the table of devices is one of the driver's tables.
func (d *driver) hasDevices() bool { return slices.Contains(d.families, ruleset.Netdev) }

// findDevices adds the table of devices to the families if an earlier process has left one.
func (d *driver) findDevices(ctx context.Context) error {
	d.devices.mu.Lock()
	refused := d.devices.refused != nil
	d.devices.mu.Unlock()
	if exists, err := d.exists(ctx, ruleset.DeviceTables()); err != nil || !exists || refused {
		return err
	}
	d.families = append(ruleset.DeviceTables(), d.families...)
	return nil
}

// bringDevices creates the table and the base chains of devices if there are devices and something is blocked (blocking). add creates the
// table with everything that the other tables have, and returns its declaration. When no device is left, remove takes the table out of use.
func (d *driver) bringDevices(ctx context.Context, blocking bool, add func(context.Context) (*ruleset.Table, error),
	remove func(context.Context) error) error {
	v := &d.devices
	v.mu.Lock()
	v.blocking, v.ready = blocking, d.hasDevices() && d.tables != nil
	missing, unneeded := v.missing(), v.unneeded()
	v.mu.Unlock()
	var err error
	if missing {
		var t *ruleset.Table
		if t, err = add(ctx); err == nil {
			d.families, d.tables[ruleset.Netdev] = append(ruleset.DeviceTables(), d.families...), t
		}
	} else if unneeded && remove != nil {
		if err = remove(ctx); err == nil {
			d.leaveDevices()
		}
	}
	if err != nil {
		err = d.failed(err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.ready = d.hasDevices() && d.tables != nil; err == nil {
		err = v.hook(ctx)
	}
	if err = v.tolerate(ctx, err); err != nil {
		return fmt.Errorf("on devices: %w", err)
	}
	// devices may have come or gone meanwhile; after a refusal, the next call of set makes due true
	v.due = v.refused == nil && (v.missing() || v.unneeded())
	return nil
}

// leaveDevices removes the table of devices from the tables that the driver writes. The kernel may still have it.
func (d *driver) leaveDevices() {
	d.families = d.families.Without(ruleset.Netdev)
	delete(d.tables, ruleset.Netdev)
}

// spareDevices is called after an error. If the kernel refused a transaction that may have changed the table of devices, spareDevices
// leaves this table out and returns true. The caller then tries again with the other tables.
func (d *driver) spareDevices(ctx context.Context, err error) bool {
	if !d.hasDevices() || !isRefusal(err) {
		return false
	}
	d.leaveDevices()
	d.devices.mu.Lock()
	defer d.devices.mu.Unlock()
	d.devices.ready = false
	_ = d.devices.tolerate(ctx, d.failed(err)) // a refusal is not an error
	return true
}
