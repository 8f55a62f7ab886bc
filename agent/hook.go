package agent

import (
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/agent/guests"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/inventory/libvirt"
)

// libvirtHook returns the function that answers libvirt's hook; nil if this node does not use libvirt as an inventory.
func (a *Agent) libvirtHook(o *guests.Observer, store *fsm.Store) func(context.Context, wire.LibvirtHook) wire.LibvirtAnswer {
	names, _ := a.cfg.Inventory.drivers() // they were validated
	if !slices.Contains(names, "libvirt") {
		return nil
	}
	log := a.log.With("room", "hook")
	conf := a.cfg.Inventory.Libvirt
	return func(ctx context.Context, call wire.LibvirtHook) wire.LibvirtAnswer {
		vm, err := libvirt.Announced(call.XML)
		vm.ID, _ = libvirt.IDIn(store.View(), vm)
		switch {
		case call.Operation == "prepare" && err == nil:
			if err := o.Starts(ctx, vm); err != nil && ctx.Err() == nil {
				log.Warn("a VM starts before the kernel enforces all of its blocks", "vm", vm.ID, "guest", call.Guest, "err", err)
			}
			return wire.LibvirtAnswer{Allow: true, State: wire.HookNoted}
		case call.Operation != "migrate" && err == nil:
			o.Dismiss(vm.ID)
			return wire.LibvirtAnswer{Allow: true, State: wire.HookNoted}
		case call.Operation != "migrate":
			return wire.LibvirtAnswer{Allow: true, State: wire.HookNoted, Reason: err.Error()}
		case err != nil:
			log.Warn("refused a migration to this node: the VM's definition can't be read", "guest", call.Guest, "err", err)
			return wire.LibvirtAnswer{State: wire.HookRefused, Reason: err.Error()}
		}
		// The hook must get the answer before its own timeout.
		ctx, cancel := context.WithTimeout(ctx, conf.HookTimeout.Duration*8/10) //nolint:mnd // of the hook's own time
		defer cancel()
		err = o.Expect(ctx, vm)
		notReady := errors.Is(err, guests.ErrNotReady)
		switch {
		case err == nil:
			return wire.LibvirtAnswer{Allow: true, State: wire.HookArmed}
		case notReady && !conf.HookStrict:
			// This lets the guest in although a new block may be missing here: the kernel keeps enforcing the last known blocks. A guest
			// for which a feature is not ready is still refused, because err is then the error of that feature.
			log.Warn("let a VM migrate to this node although the node may not know all blocks", "vm", vm.ID, "guest", call.Guest, "err", err)
			return wire.LibvirtAnswer{Allow: true, State: wire.HookNotReady, Reason: err.Error()}
		}
		o.Dismiss(vm.ID)
		log.Warn("refused a migration to this node", "vm", vm.ID, "guest", call.Guest, "err", err)
		state := wire.HookRefused
		if notReady {
			state = wire.HookNotReady
		}
		return wire.LibvirtAnswer{State: state, Reason: err.Error()}
	}
}
