package objects

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// CanEnd reports whether the leader deletes objects with this lifecycle.
func (l Lifecycle) CanEnd() bool {
	return l.EndsWithVM || l.EndsOnSale || l.EndsWithOwner || l.EndsWithBlock || l.EndsWithBlockRecord || l.Expires || l.MaxAge > 0
}

// Orphaned reports whether an object has ended with its VM or its block.
func (k *Info) Orphaned(view *fsm.View, o *fsm.Object) bool {
	l, owner := k.Lifecycle, k.Owner(o)
	if owner.VM != "" {
		vm, known := view.VM(owner.VM)
		sold := known && vm.Sale != nil && o.Revision < vm.Sale.Index && (!owner.Restricts || !mayBeSameCustomer(vm))
		otherOwner := known && vm.Owner != owner.VMAccount
		if l.EndsWithVM && !known || l.EndsOnSale && sold || l.EndsWithOwner && otherOwner {
			return true
		}
	}
	if (l.EndsWithBlock || l.EndsWithBlockRecord) && owner.Block != "" {
		b, known := view.Block(owner.Block)
		return !known || l.EndsWithBlock && b.State.Over()
	}
	return false
}

// mayBeSameCustomer reports whether a VM's last sale came from the platform, and staff have not said since that the customer is new.
func mayBeSameCustomer(vm *fsm.VM) bool {
	return vm.SoldByPlatform && !vm.Sale.ByBilling && (vm.HandedOver == vm.Sale.Index || len(vm.FormerOwners) > 0)
}

// KeptSettings returns the settings that a VM has kept through a sale by the platform. Staff must decide about them.
func KeptSettings(view *fsm.View, vm *fsm.VM) []*fsm.Object {
	if vm.Sale == nil || !slices.ContainsFunc(vm.FormerOwners, func(f fsm.FormerOwner) bool { return f.Account == vm.Sale.Seller }) {
		return nil
	}
	return slices.DeleteFunc(SettingsOf(view, vm.ID), func(o *fsm.Object) bool {
		kind, _ := Lookup(o.Kind)
		return !kind.Lifecycle.EndsOnSale || o.Revision >= vm.Sale.Index || kind.Orphaned(view, o)
	})
}

// Expiry returns when an object ends by its time; zero if it never does.
func (k *Info) Expiry(o *fsm.Object) (at time.Time) {
	if k.Lifecycle.Expires {
		at = k.Owner(o).Until
	}
	if old := o.ChangedAt.Add(k.Lifecycle.MaxAge); k.Lifecycle.MaxAge > 0 && (at.IsZero() || old.Before(at)) {
		return old
	}
	return at
}

// SettingsOf returns the objects of all kinds that would follow a VM through a reinstallation.
func SettingsOf(view *fsm.View, vm string) (all []*fsm.Object) {
	for kind := range Kinds() {
		if kind.Lifecycle.FollowsReinstall {
			all = slices.AppendSeq(all, kind.OfVM(view, vm))
		}
	}
	return all
}

// OfLife returns the objects that must not pass to another customer who gets a VM's id.
func OfLife(view *fsm.View, vm string) (refs []fsm.ObjectRef) {
	for kind := range Kinds() {
		if !kind.Lifecycle.FollowsReinstall && !kind.Lifecycle.EndsWithLife {
			continue
		}
		for o := range kind.OfVM(view, vm) {
			refs = append(refs, fsm.ObjectRef{Kind: o.Kind, ID: o.ID})
		}
	}
	return refs[:min(len(refs), fsm.MaxVMAddresses)] // with more, the state would refuse the observation of the VM
}

// LimitIn returns how many objects a state may have. The settings of archived VMs do not count against Limit.
func (k *Info) LimitIn(view *fsm.View) int {
	limit := k.Limit
	if k.Count(view) < limit || !k.Lifecycle.FollowsReinstall {
		return limit
	}
	for vm := range view.ArchivedVMs() {
		for range k.OfVM(view, vm.ID) {
			limit++
		}
	}
	return limit
}
