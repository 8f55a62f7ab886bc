package guests

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/platform"
)

// decide compares the VMs in dirty with the state and returns the ops to propose; see inventory.Driver for the rules. The caller holds mu.
func (o *Observer) decide(view *fsm.View, now time.Time) []fsm.Op {
	if !o.known {
		return nil
	}
	ids := slices.Sorted(maps.Keys(o.dirty))
	if o.dirty == nil {
		ids = o.all(view)
	}
	o.dirty = map[string]struct{}{}
	var ops []fsm.Op
	for _, id := range ids {
		known, exists := view.VM(id)
		if !exists {
			known = nil
		}
		vm, listed := findVM(o.vms, id)
		if vm.Restoring && !o.deleted[id] {
			continue
		}
		if !listed || vm.Restoring || known != nil && leftFrom(known, o.node) && !vm.Here() {
			if op, due := o.decideGone(view, known); due {
				ops = append(ops, op)
			}
			if op, due := o.decideArchive(view, id); due {
				ops = append(ops, op)
			}
			continue
		}
		if o.mayBeOutdated(known, vm) || o.takenInAnotherCluster(view, known, vm) {
			o.touch(id) // compare it again with the next check
			continue
		}
		if o.doubtsOwner(view, known, vm) {
			vm.Owner = ""
			o.touch(id) // the doubt can end without a change of the VM
		}
		op, due := o.decideOn(view, known, vm, now)
		if due {
			ops = append(ops, op)
		}
		if due && op.Reuse != nil {
			o.touch(id) // if the observation is refused, a separate change of the owner would look like a sale
			continue
		}
		delete(o.deleted, id)
		reports := due && op.Phase != fsm.PhaseGone // a copied VM runs here, but is reported as gone, see overTwice
		if o.ownerDiffers(known, vm, reports) {
			ops = append(ops, fsm.DeclareVM{ID: id, Owner: vm.Owner, OwnerOnly: true})
		}
		if assign, due := o.decideAssignments(known, vm, reports); due {
			ops = append(ops, assign)
		}
	}
	return ops
}

// mayBeOutdated reports whether this node would claim a VM only because of the last report of a hypervisor that can't be read now. Another
// node may have taken the VM over and destroyed it since. The caller holds mu.
func (o *Observer) mayBeOutdated(known *fsm.VM, vm inventory.VM) bool {
	if known == nil || known.Node == "" || known.Node == o.node || known.Destination == o.node || o.claims[vm.ID] {
		return false
	}
	runsHere := vm.Here() && slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return o.plugged(n.Tap) })
	return !runsHere && o.Unreadable() != ""
}

// ownerDiffers reports whether the inventory names another owner of a VM than the registry has. reports says whether this node is also
// about to propose that the VM is here. The owner is then set in the same log entry, so that a block of the account applies to a new VM
// from the beginning.
func (o *Observer) ownerDiffers(known *fsm.VM, vm inventory.VM, reports bool) bool {
	switch {
	case vm.Owner == "", vm.Phase == fsm.PhaseIncoming:
		return false
	case known == nil:
		return reports
	case platform.Of(vm.Owner) != "" && known.Owner != "" && platform.Of(known.Owner) == "":
		return false // a platform's metadata does not replace an owner that a person or a billing system has set
	}
	return known.ConfirmedOwner() != vm.Owner && (reports || known.Node == o.node && known.State != fsm.VMMigrating)
}

// all returns the VMs on this node and those that the state has here. The caller holds mu.
func (o *Observer) all(view *fsm.View) (ids []string) {
	for _, vm := range o.vms {
		ids = append(ids, vm.ID)
	}
	for known := range view.VMs("") {
		if _, listed := findVM(o.vms, known.ID); !listed && o.concerns(known) {
			ids = append(ids, known.ID)
		}
	}
	return ids
}

// decideGone decides what to propose for a VM that is not here. known is nil if the state does not have it. The caller holds mu.
func (o *Observer) decideGone(view *fsm.View, known *fsm.VM) (op fsm.ObserveVM, due bool) {
	if known == nil {
		return op, false
	}
	op = fsm.ObserveVM{ID: known.ID, Name: known.Name, Kind: known.Kind, Node: o.node, Phase: fsm.PhaseGone, Epoch: known.Epoch}
	switch {
	case leftFrom(known, o.node):
		op.Migration = fsm.MigrationSettled
		return op, true
	case known.Destination == o.node:
		return op, true
	case known.Node != o.node, known.State == fsm.VMGone:
		return op, false
	case slices.ContainsFunc(known.NICs, func(n fsm.NIC) bool { return o.plugged(n.Tap) && !o.reusedTap(n.Tap) }):
		// The VM still runs, so the hypervisor's list, which lacks it, is wrong and must not unblock it.
		o.touch(known.ID) // compare it again with the next check
		return op, false
	}
	if o.missedLongEnough(view, known) {
		op.Phase = fsm.PhaseRemoved
		return op, true
	}
	o.touch(known.ID) // compare it again with the next check
	return op, known.State != fsm.VMStopped
}

// reusedTap reports whether a running guest on this node has this interface name. Hypervisors reuse the names of deleted guests'
// interfaces. The caller holds mu.
func (o *Observer) reusedTap(tap string) bool {
	return slices.ContainsFunc(o.vms, func(vm inventory.VM) bool {
		return vm.Here() && slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return n.Tap == tap })
	})
}

// missedLongEnough reports whether a VM has been missing for removedAfter or blockedRemovedAfter. Until then it counts as stopped and keeps
// its addresses, because a VM that migrates while it is off may start on the other node at any moment. The caller holds mu.
func (o *Observer) missedLongEnough(view *fsm.View, vm *fsm.VM) bool {
	after := o.removedAfter
	if after > 0 && o.away() && len(view.ApplyingTo(vm)) > 0 {
		after = blockedRemovedAfter
	}
	since, missed := o.missing[vm.ID]
	switch {
	case after == 0, o.deleted[vm.ID], missed && time.Since(since) >= after:
		delete(o.missing, vm.ID)
		return true
	case !missed:
		o.missing[vm.ID] = time.Now()
		time.AfterFunc(after, func() { loop.Wake(o.wake) })
	}
	return false
}

// decideOn decides what to propose for a VM that is here. known is nil if the state does not have it. The caller holds mu.
func (o *Observer) decideOn(view *fsm.View, known *fsm.VM, vm inventory.VM, now time.Time) (op fsm.ObserveVM, due bool) {
	delete(o.missing, vm.ID)
	vm.NICs = o.withHints(view, known, vm)
	op = fsm.ObserveVM{ID: vm.ID, Name: vm.Name, Kind: vm.Kind, Node: o.node, Phase: vm.Phase, NICs: vm.NICs}
	vm.Devices = fsm.ObservedDevices(vm.Devices)
	op.Devices = vm.Devices
	op.Fingerprint = newFingerprint(known, vm)
	op.Label, op.OwnerLabel = newLabels(known, vm)
	if vm.Phase == fsm.PhaseIncoming {
		var wait bool
		if op.Migration, wait = o.confirmed(vm.ID, now); wait {
			o.touch(vm.ID) // compare it again with the next check
			return op, false
		}
	}
	if known != nil && vm.Phase == fsm.PhaseRunning && known.State == fsm.VMMigrating && known.Node == o.node && known.Destination != o.node {
		if !o.silent(known.Destination) { // while it migrates away, it still runs here
			delete(o.claims, vm.ID)
			o.touch(vm.ID) // compare it again with the next check
			return op, false
		}
		op.Epoch = known.Epoch + 1 // its destination has died, and it continues here
		return op, true
	}
	o.addIdentity(view, known, vm, &op)
	confirms := op.Migration != "" && known != nil && known.Migration != nil && known.Migration.Phase == fsm.MigrationArming
	addsDetails := op.Reuse != nil || op.Fingerprint != "" || op.Label != "" || op.OwnerLabel != "" || hintsUnmarked(known, vm)
	switch {
	case known != nil && shows(known, vm, o.node) && !confirms && !addsDetails:
		delete(o.claims, vm.ID)
		return op, false
	case known != nil && (known.Node == o.node || known.Destination == o.node):
		op.Epoch = known.Epoch
	case o.claims[vm.ID], known == nil, vm.Here() && known.State != fsm.VMRunning && known.State != fsm.VMMigrating,
		known.State == fsm.VMDeclared, known.State == fsm.VMGone:
		op.Epoch = nextEpoch(view, vm.ID, o.node)
	case o.overTwice(known, &vm, now):
		op.Phase, op.Migration, op.Epoch, op.NICs = fsm.PhaseGone, fsm.MigrationSettled, known.Epoch, nil
		op.Reuse, op.GivenAway = nil, nil
	default:
		return op, false // another node has reported it later than this one
	}
	return op, true
}

// shows reports whether the state already has what this node reports of a VM.
func shows(known *fsm.VM, vm inventory.VM, node string) bool {
	var place bool
	switch vm.Phase {
	case fsm.PhaseRunning:
		place = known.Node == node && known.State == fsm.VMRunning
	case fsm.PhaseIncoming:
		place = known.State == fsm.VMMigrating && known.Destination == node
	case fsm.PhaseStopped:
		place = known.Node == node && known.State == fsm.VMStopped
	case fsm.PhaseGone, fsm.PhaseRemoved: // no driver reports these phases: VMs that are gone are missing in the report
	}
	if !place {
		return false
	}
	if known.State == fsm.VMMigrating {
		return true // details follow when it has arrived
	}
	if !slices.Equal(known.Devices, vm.Devices) {
		return false
	}
	name, nics := fsm.Observed(vm.Name, vm.NICs)
	stopped := vm.Phase == fsm.PhaseStopped // its host interfaces don't exist, and the state does not keep their names
	return (name == "" || known.Name == name) && known.Kind == vm.Kind && slices.EqualFunc(known.NICs, nics, func(a, b fsm.NIC) bool {
		otherPort := b.ManagedBy != "" && fsm.FixedTap(b.Tap) && a.Tap != b.Tap // the state does keep fixed taps
		return a.MAC == b.MAC && (stopped && !otherPort || a.Tap == b.Tap && a.Network == b.Network) && slices.Equal(a.Addresses, b.Addresses) &&
			a.ManagedBy == b.ManagedBy
	})
}

// nextEpoch returns the epoch with which this node may report a VM: the present one if the state has the VM here already, otherwise the
// next.
func nextEpoch(view *fsm.View, id, node string) uint64 {
	known, ok := view.VM(id)
	switch {
	case !ok:
		return 1
	case known.Node == node || known.Destination == node:
		return known.Epoch
	default:
		return known.Epoch + 1
	}
}

// findVM finds a VM in a list that is sorted by id.
func findVM(vms []inventory.VM, id string) (inventory.VM, bool) {
	i, ok := slices.BinarySearchFunc(vms, id, func(v inventory.VM, id string) int { return strings.Compare(v.ID, id) })
	if !ok {
		return inventory.VM{}, false
	}
	return vms[i], true
}
