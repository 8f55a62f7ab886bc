package guests

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// arrivals has the guests that migrate to this node or start here, and what is known about them before the hypervisor reports it: that they
// were announced (by libvirt's hook), that the kernel contains all elements for them (the gate confirms this), and that they run (from
// their first packet). It is part of the observer, whose mu guards it.
type arrivals struct {
	gate *gate
	// listen blocks until the guest with the hardware address sends something from its tap.
	listen func(ctx context.Context, tap string, mac fsm.MAC) error

	expected map[string]*arrival
	landed   map[string]*arrival // guests that run here already, although features are not ready for them
	toArm    chan struct{}       // signals that a guest is to be confirmed
	ctx      context.Context     //nolint:containedctx // of Run, for the listeners that reports start
	group    *sync.WaitGroup     // of Run
}

// arrival is a guest that migrates to this node or starts here.
type arrival struct {
	vm    inventory.VM // as it was announced; its phase is incoming
	since time.Time
	shown bool               // the hypervisor has reported it
	armed bool               // the kernel contains all elements for it
	live  bool               // it has sent a packet
	stop  context.CancelFunc // ends its listener; nil if there is none
	were  bool               // it was already defined here when it was announced
	asked bool               // Expect is confirming it
	boots bool               // it starts here instead of coming from another node
	// answeredIn is how long Expect took. The hypervisor waited meanwhile.
	answeredIn time.Duration
	preparation
}

const (
	// armPatience is how long the report of an arrival to the fleet waits for its confirmation. Most arrivals are confirmed within
	// milliseconds, so that a single log entry reports both.
	armPatience = 50 * time.Millisecond
	// expectFor is how long to wait for the hypervisor to report an announced guest. libvirt does so after 75 ms.
	expectFor = 15 * time.Second
	// startFor is expectFor for a guest that starts on this node, because allocating the memory of a large guest takes time. If the start
	// fails, libvirt's hook calls Dismiss.
	startFor = 10 * time.Minute
	// armTimeout limits one attempt to confirm a guest on a LAN, and armAgain is the pause before the next one.
	armTimeout = 2 * time.Second
	armAgain   = 200 * time.Millisecond
)

func newArrivals(g *gate, listen func(ctx context.Context, tap string, mac fsm.MAC) error) arrivals {
	return arrivals{gate: g, listen: listen, expected: map[string]*arrival{}, landed: map[string]*arrival{}, toArm: make(chan struct{}, 1)}
}

// Expect announces a guest that migrates here. From now on this node's kernel knows the guest's interfaces. Expect returns nil once the
// kernel contains all elements for the guest and the features are ready for it. Otherwise it returns the error of a feature, or the reason
// why the kernel was not ready when ctx ended. The guest stays expected unless Dismiss is called.
func (o *Observer) Expect(ctx context.Context, vm inventory.VM) error {
	vm.Phase = fsm.PhaseIncoming
	view := o.store.View()
	a := &arrival{vm: vm, since: time.Now(), asked: true, preparation: preparation{from: o.origin(vm.ID)}}
	o.mu.Lock()
	if reported, ok := findVM(o.report.VMs, vm.ID); !ok || reported.Phase != fsm.PhaseRunning {
		vm.NICs = o.withoutOthersTaps(vm)
		o.forget(vm.ID)
		a.vm, a.were = vm, ok
		o.expected[vm.ID] = a
		delete(o.landed, vm.ID)
		o.claims[vm.ID] = true
		o.overlay()
	}
	o.mu.Unlock()
	o.announce(fsm.Sighting{VM: vm.ID, Name: vm.Name, Node: o.node, Phase: vm.Phase, Epoch: nextEpoch(view, vm.ID, o.node), At: time.Now()})
	loop.Wake(o.wake) // if confirming takes long, the fleet is told that the guest is arming
	err := o.admit(ctx, a, vm, func(ctx context.Context) error { return o.gate.confirm(ctx, &vm) })
	if err == nil {
		o.setArmed(a, vm)
	}
	o.mu.Lock()
	a.asked, a.answeredIn = false, time.Since(a.since)
	o.mu.Unlock()
	loop.Wake(o.toArm) // the guest may arrive in spite of an error, and more may be known about it by now
	loop.Wake(o.wake)
	return err
}

// Starts is called before a guest starts on this node. If the guest is blocked, Starts returns once the kernel drops packets by its
// hardware addresses. The registry does not have these addresses if the VM is new or was deleted before. The registry is not changed until
// the guest runs: the start may fail because the guest runs on another node.
func (o *Observer) Starts(ctx context.Context, vm inventory.VM) error {
	o.mu.Lock()
	if _, arrives := o.expected[vm.ID]; arrives { // libvirt also prepares a guest that migrates here
		o.mu.Unlock()
		return nil
	}
	vm.NICs = o.withoutOthersTaps(vm)
	o.expected[vm.ID] = &arrival{vm: vm, since: time.Now(), were: true, boots: true, armed: true}
	o.overlay()
	o.mu.Unlock()
	if err := o.gate.kernel.WaitTold(ctx, 0); err != nil {
		return err
	}
	return o.gate.verified(ctx, &vm)
}

// Dismiss reports that an announced guest does not come. It has no effect if the hypervisor has reported the guest.
func (o *Observer) Dismiss(id string) {
	o.mu.Lock()
	if a, ok := o.expected[id]; ok && !a.shown {
		o.forget(id)
		o.overlay()
	}
	o.mu.Unlock()
	loop.Wake(o.wake)
}

// withoutOthersTaps returns a guest's interfaces without the taps that belong to another guest here: a block of this guest would cut off
// the other one. The caller holds mu.
func (o *Observer) withoutOthersTaps(vm inventory.VM) []fsm.NIC {
	nics := slices.Clone(vm.NICs)
	for i := range nics {
		for _, other := range o.vms {
			if other.ID != vm.ID && slices.ContainsFunc(other.NICs, func(n fsm.NIC) bool { return n.Tap == nics[i].Tap }) {
				nics[i].Tap = ""
			}
		}
	}
	return nics
}

// forget removes an arrival. The caller holds mu.
func (a *arrivals) forget(id string) {
	if known, ok := a.expected[id]; ok && known.stop != nil {
		known.stop()
	}
	delete(a.expected, id)
}

// follow updates the arrivals from a report. The caller holds mu.
func (o *Observer) follow(now time.Time) {
	if o.expected == nil {
		return
	}
	for _, vm := range o.report.VMs {
		a, ok := o.expected[vm.ID]
		switch {
		case vm.Phase == fsm.PhaseIncoming:
			if !ok {
				a = &arrival{vm: vm, since: now, preparation: preparation{from: o.origin(vm.ID)}}
				o.expected[vm.ID] = a
			}
			if !sameTaps(a.vm.NICs, vm.NICs) {
				a.armed, a.done = false, false // it was confirmed without these taps
			}
			a.vm.NICs, a.shown = vm.NICs, true
			o.hear(vm, a)
			loop.Wake(o.toArm)
		case ok && vm.Phase == fsm.PhaseStopped && !a.shown && a.were: // this is only its old definition, and it may still arrive
		case ok:
			o.forget(vm.ID)
			o.land(vm, a)
		}
	}
	maps.DeleteFunc(o.landed, func(id string, _ *arrival) bool {
		vm, ok := findVM(o.report.VMs, id)
		return !ok || vm.Phase != fsm.PhaseRunning
	})
	for id, a := range o.expected {
		if _, ok := findVM(o.report.VMs, id); !ok && (a.shown || o.report.Found) {
			o.forget(id)
		}
	}
}

// over returns the reported VMs, corrected by what is known about arrivals. reported is not changed. The caller holds mu.
func (a *arrivals) over(reported []inventory.VM) []inventory.VM {
	if len(a.expected) == 0 {
		return reported
	}
	vms := slices.Clone(reported)
	for id, e := range a.expected {
		if e.boots {
			continue
		}
		i, ok := slices.BinarySearchFunc(vms, id, func(v inventory.VM, id string) int { return strings.Compare(v.ID, id) })
		switch {
		case !ok:
			vms = slices.Insert(vms, i, e.vm)
		case e.live && e.armed:
			vms[i].Phase = fsm.PhaseRunning
		case !e.shown:
			vms[i] = e.vm
		}
	}
	return vms
}

// upkeep removes announced guests that never came. It returns when to call it again; the zero time means after the next event.
func (o *Observer) upkeep(now time.Time) (next time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	gone := false
	for id, a := range o.expected {
		at := a.since.Add(armPatience)
		switch {
		case !a.armed && now.Before(at):
		case a.shown:
			continue
		default:
			at = a.since.Add(a.patience())
		}
		if !a.shown && !now.Before(a.since.Add(a.patience())) {
			o.log.Warn("an announced VM did not arrive", "vm", id, "name", a.vm.Name)
			o.forget(id)
			gone = true
			continue
		}
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	if gone {
		o.overlay()
	}
	return next
}

// confirmed returns the phase of the migration to report for an incoming guest, and whether to wait with the report. The caller holds mu.
func (a *arrivals) confirmed(id string, now time.Time) (phase fsm.MigrationPhase, wait bool) {
	switch e, ok := a.expected[id]; {
	case !ok:
		return "", false
	case e.armed:
		return fsm.MigrationArmed, false
	default:
		return "", now.Before(e.since.Add(armPatience))
	}
}

// patience returns how long to wait for a guest that was announced.
func (a *arrival) patience() time.Duration {
	if a.boots {
		return startFor
	}
	return a.answeredIn + expectFor
}

// leftFrom reports whether a VM has migrated from the node and now runs elsewhere. The migration is settled once the VM has disappeared
// from the node.
func leftFrom(vm *fsm.VM, node string) bool {
	return vm.Migration != nil && vm.Migration.Phase == fsm.MigrationLive && vm.Migration.From == node
}
