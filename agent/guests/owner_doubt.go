package guests

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/platform"
	"github.com/palisade/palisade/internal/util/text"
)

// doubtsOwner reports whether the hypervisor's owner of a VM may be a former one that a rollback has brought back. Such an owner is
// ignored, or customers could end their account's block by themselves. known may be nil. The caller holds mu.
func (o *Observer) doubtsOwner(view *fsm.View, known *fsm.VM, vm inventory.VM) bool {
	if vm.OwnerDoubt == 0 || known == nil || known.Owner == "" || known.Owner == vm.Owner {
		return false
	}
	deleted := known.Archived() || o.deleted[vm.ID]
	if deleted && vm.Fingerprint == "" { // some panels derive the MAC address from the number, so it takes a UUID to recognize a backup
		return false
	}
	if !deleted && vm.OwnerDoubt == inventory.OwnerRestored { // the snapshot may have another UUID and other NICs, too
		return true
	}
	sameMAC := slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return slices.Contains(known.MACs(), n.MAC) })
	if !sameMAC || known.Fingerprint != vm.Fingerprint || known.Predecessor != nil {
		return false
	}
	for range view.OpenOn(fsm.Target{Account: known.Owner}) {
		return true
	}
	return false
}

// DoubtedOwners describes the VMs here that keep their owner although the hypervisor names another one, or returns "".
func (o *Observer) DoubtedOwners(time.Time) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	view := o.store.View()
	var texts []string
	for i := range o.vms {
		if o.vms[i].OwnerDoubt == 0 {
			continue
		}
		vm := o.vms[i]
		if known, exists := view.VM(vm.ID); exists && o.doubtsOwner(view, known, vm) {
			texts = append(texts, fmt.Sprintf("VM %s stays with %s, because its tag for %s may be from a snapshot or backup",
				vm.ID, known.Owner, vm.Owner))
		}
	}
	return text.FirstFew(texts, 3, "; ")
}

// PlatformOwners returns the topic and the answerer of syncstate.AskPlatformOwners. A tenant does not count: it replaces no account.
func (o *Observer) PlatformOwners() (string, fsm.Answerer) {
	return syncstate.AskPlatformOwners.By(func(_ context.Context, ids []string) *[]string {
		o.mu.Lock()
		defer o.mu.Unlock()
		return new(slices.DeleteFunc(ids, func(id string) bool {
			vm, _ := findVM(o.vms, id)
			return vm.Owner == "" || platform.Of(vm.Owner) != ""
		}))
	})
}

// OverridingOwner returns the topic and the answerer of syncstate.AskOverridingOwner.
func (o *Observer) OverridingOwner() (string, fsm.Answerer) {
	return syncstate.AskOverridingOwner.By(func(_ context.Context, q syncstate.OwnerOfVM) *string {
		o.mu.Lock()
		defer o.mu.Unlock()
		view := o.store.View()
		vm, _ := findVM(o.vms, q.VM)
		known, exists := view.VM(q.VM)
		if !exists {
			return new("")
		}
		changed := *known
		changed.Owner, changed.Predecessor = q.Owner, nil
		if o.doubtsOwner(view, &changed, vm) || !o.ownerDiffers(&changed, vm, true) {
			return new("")
		}
		return &vm.Owner
	})
}
