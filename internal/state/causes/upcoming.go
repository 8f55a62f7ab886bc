package causes

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Start is the time from which a block will apply to some VMs, or to an address.
type Start struct {
	Cause
	At time.Time
}

// Upcoming returns the blocks that will begin to apply to a VM, an account or an address, the earliest first. Besides pending blocks, these
// are active ones that leave the target out for a while. vms are the VMs of the target. Blocks on all VMs are in UpcomingOnAll.
func Upcoming(view *fsm.View, t fsm.Target, vms []*fsm.VM) []Start {
	if view.CountDue() == 0 {
		return nil
	}
	u := upcoming{view: view}
	for _, vm := range vms {
		if _, protected := view.ProtectedVMs()[vm.ID]; protected {
			continue
		}
		u.addOn(fsm.Target{VM: vm.ID}, vm)
		if vm.Owner != "" {
			u.addOn(fsm.Target{Account: vm.Owner}, vm)
		}
		addresses := []netip.Prefix{t.Prefix}
		if !t.Prefix.IsValid() {
			addresses = vm.AllAddresses()
		}
		for _, p := range addresses {
			u.addAt(p, vm)
		}
	}
	switch {
	case t.Account != "": // its apps stop even if no VM does
		u.addOn(t, nil)
	case t.Prefix.IsValid() && len(vms) == 0:
		u.addAt(t.Prefix, nil)
	}
	return u.sorted()
}

// UpcomingOnAll returns the blocks on all VMs that will begin to apply to one of these VMs, because they start or an exemption ends.
func UpcomingOnAll(view *fsm.View, vms []*fsm.VM) []Start {
	u := upcoming{view: view}
	for _, b := range view.RestrictingAllVMs() {
		for _, vm := range vms {
			if _, protected := view.ProtectedVMs()[vm.ID]; protected {
				continue
			}
			var ends []time.Time
			for _, e := range view.ExemptionsOf(vm) {
				if e.OpensAllOf(b) {
					ends = append(ends, e.EndsAt)
				}
			}
			u.add(b, vm, StartAfter(b, ends...))
		}
	}
	return u.sorted()
}

// StartFor returns when an open block begins to apply to a part of its target: a VM of an account, or a prefix. It is zero if the block
// applies to that part already, or never will.
func StartFor(b *fsm.Block, part fsm.Target) time.Time {
	var ends []time.Time
	for _, e := range b.Exceptions() {
		wide, narrow := e.Target.Prefix, part.Prefix
		if e.Target == part || wide.Bits() <= narrow.Bits() && wide.Contains(narrow.Addr()) {
			ends = append(ends, e.EndsAt)
		}
	}
	return StartAfter(b, ends...)
}

// StartAfter returns when an open block begins to apply to a subject whose exemptions end at these times. A zero time means never. The
// result is zero if the block applies already, or never will.
func StartAfter(b *fsm.Block, ends ...time.Time) (start time.Time) {
	if b.State == fsm.BlockPending {
		start = b.StartsAt
	}
	for _, end := range ends {
		if end.IsZero() {
			return time.Time{}
		}
		if end.After(start) {
			start = end
		}
	}
	if !b.EndsAt.IsZero() && !b.EndsAt.After(start) {
		return time.Time{}
	}
	return start
}

// upcoming collects the earliest start of each block.
type upcoming struct {
	view   *fsm.View
	starts []Start
}

// addOn adds the blocks on a VM or an account. vm is nil for the account itself.
func (u *upcoming) addOn(t fsm.Target, vm *fsm.VM) {
	part := t
	if vm != nil {
		part = fsm.Target{VM: vm.ID}
	}
	for b := range u.view.OpenOn(t) {
		u.add(b, vm, StartFor(b, part))
	}
}

// addAt adds the blocks on prefixes and lists that have an address. vm is nil if no VM has it.
func (u *upcoming) addAt(p netip.Prefix, vm *fsm.VM) {
	for _, b := range slices.AppendSeq(u.view.OpenOnAddresses(p), u.view.OpenOnLists()) {
		at := StartFor(b, fsm.Target{Prefix: p})
		if at.IsZero() || !u.view.NamesAddress(b, p) {
			continue
		}
		if _, protected := u.view.Protecting(p); !protected {
			u.add(b, vm, at)
		}
	}
}

func (u *upcoming) add(b *fsm.Block, vm *fsm.VM, at time.Time) {
	if at.IsZero() {
		return
	}
	i := slices.IndexFunc(u.starts, func(s Start) bool { return s.Block == b })
	if i < 0 {
		i = len(u.starts)
		u.starts = append(u.starts, Start{Cause: Cause{Block: b}, At: at})
	}
	s := &u.starts[i]
	if at.Before(s.At) {
		s.At = at
	}
	if vm != nil && (len(s.VMs) == 0 || s.VMs[len(s.VMs)-1] != vm) { // a VM's addresses are added one after the other
		s.VMs = append(s.VMs, vm)
	}
}

func (u *upcoming) sorted() []Start {
	slices.SortFunc(u.starts, func(a, b Start) int {
		x, _ := fsm.ParseBlockID(a.Block.ID)
		y, _ := fsm.ParseBlockID(b.Block.ID)
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(x, y))
	})
	return u.starts
}
