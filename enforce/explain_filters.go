package enforce

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// ofFilters finds the filters that apply to a packet on its way into a VM of this node, which has the packet's destination.
func (e *explainer) ofFilters(vm *fsm.VM, addr netip.Addr) {
	if !e.filtered(vm) {
		return
	}
	e.receiver = vm
	defer func() { e.receiver = nil }()
	for _, b := range e.view.FiltersOf(vm) {
		if !e.local.inForce(b) {
			continue
		}
		if !e.view.SparedFrom(b, vm) {
			e.addFilter(b, guestAddress{vm.ID, addr})
			continue
		}
		for _, x := range e.view.ExemptionsOf(vm) {
			if x.AppliesTo(b) {
				e.sayExemption(addr, x, "is an exception from block "+b.ID+" on all VMs")
			}
		}
	}
}

func (e *explainer) addFilter(b *fsm.Block, to guestAddress) {
	for other := range e.vmsAt(netip.PrefixFrom(to.addr, to.addr.BitLen())) {
		if other.ID != to.vm && other.State != fsm.VMGone && !slices.Contains(e.view.FiltersOf(other), b) {
			e.only = to
		}
	}
	e.add(b, fsm.In, to.addr.String()+" of VM "+to.vm)
	e.only = guestAddress{}
}
