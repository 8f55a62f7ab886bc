package antispoof

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// grantsOf returns the allowed MAC addresses of a VM. Those of an earlier customer do not count, even before the leader has deleted them.
func grantsOf(view *fsm.View, vm string) []macGrant {
	o, found := kindGrants.Object(view, objects.OfVM+vm)
	if !found || kindGrants.Orphaned(view, o) {
		return nil
	}
	grants, _ := kindGrants.Decode(o)
	return grants.MACs
}

// grantees iterates over the existing VMs that were allowed a MAC address.
func grantees(view *fsm.View, mac fsm.MAC) iter.Seq2[*fsm.VM, macGrant] {
	return func(yield func(*fsm.VM, macGrant) bool) {
		for o := range grantsByMAC.Objects(view, mac.String()) {
			vm, known := view.VM(kindGrants.Owner(o).VM)
			if !known || vm.State == fsm.VMGone {
				continue
			}
			for _, g := range grantsOf(view, vm.ID) {
				if g.MAC == mac && !yield(vm, g) {
					return
				}
			}
		}
	}
}

// sameCustomer reports whether two VMs certainly belong to one customer. Two VMs without an account may not.
func sameCustomer(a, b *fsm.VM) bool { return a.ID == b.ID || a.Owner != "" && a.Owner == b.Owner }

// conflict returns why a VM may not use a MAC address, "" if it may. A grant without Since is one that is being requested.
func conflict(view *fsm.View, vm *fsm.VM, g macGrant) string {
	requested := g.Since.IsZero()
	for n := range view.Members() {
		if slices.Contains(n.MACs, g.MAC) {
			return fmt.Sprintf("it belongs to node %s or to one of its gateways", n.ID)
		}
	}
	for other := range view.VMsWithHardware(g.MAC) { // also finds the address of a NIC's tap
		// Customers who choose their MAC addresses must not be able to suspend somebody else's grant.
		if requested || other.ID != vm.ID && !slices.ContainsFunc(other.NICs, fsm.NIC.CustomerMAC) {
			return "it belongs to a NIC of VM " + other.ID
		}
	}
	for other, theirs := range grantees(view, g.MAC) {
		theirsIsOlder := requested || cmp.Or(theirs.Since.Compare(g.Since), cmp.Compare(other.ID, vm.ID)) < 0
		if theirsIsOlder && !sameCustomer(vm, other) {
			return fmt.Sprintf("it is allowed for VM %s, and only VMs of one account can share a MAC address", other.ID)
		}
	}
	return ""
}

// usableMACs returns the allowed MAC addresses that a VM may use now, and why each of the others is suspended.
func usableMACs(view *fsm.View, vm *fsm.VM) (macs []fsm.MAC, suspended []string) {
	for _, g := range grantsOf(view, vm.ID) {
		if why := conflict(view, vm, g); why != "" {
			suspended = append(suspended, why)
		} else {
			macs = append(macs, g.MAC)
		}
	}
	return macs, suspended
}

// grantsChanged reports whether a conflict has begun or ended since a measure was decided. Its cause can be on any node.
func grantsChanged(s *restrict.State, m *measure) bool {
	if len(m.Terms.MACs)+len(m.Terms.Suspended) == 0 {
		return false
	}
	vm, known := s.View.VM(m.VM)
	if !known {
		return false
	}
	macs, suspended := usableMACs(s.View, vm)
	return !slices.Equal(macs, m.Terms.MACs) || !slices.Equal(suspended, m.Terms.Suspended)
}
