package fsm

import (
	"net/netip"
	"slices"
)

// Failover reports whether p is a failover address of the VM: other VMs have it too, and all of them belong to the VM's account. Nobody
// knows which of them uses the address at a given moment.
func (v *View) Failover(vm *VM, p netip.Prefix) bool {
	if vm.Owner == "" {
		return false
	}
	found := false
	for other := range v.VMsWithin(p) {
		if other.ID == vm.ID || !slices.ContainsFunc(other.OwnAddresses(), p.Overlaps) {
			continue
		}
		if other.Owner != vm.Owner {
			return false
		}
		found = true
	}
	return found && slices.Contains(vm.OwnAddresses(), p)
}

// Exclusive reports whether an address of a VM stands for this VM on every node, so that a block of the VM may drop it everywhere. That is
// not so for private addresses and failover addresses.
func (v *View) Exclusive(vm *VM, p netip.Prefix) bool { return !v.Private(p) && !v.Failover(vm, p) }

// ExclusiveAddresses returns those of the VM's OwnAddresses that are Exclusive.
func (v *View) ExclusiveAddresses(vm *VM) []netip.Prefix {
	return slices.DeleteFunc(vm.OwnAddresses(), func(p netip.Prefix) bool { return !v.Exclusive(vm, p) })
}

// BareAddresses returns the addresses of interfaces that the VM's node can recognize only by IP address: it knows no tap, and packets do
// not come with the interface's MAC address. Examples are a container on venet, and a routed VM that arrives before its tap exists. The
// node must drop these addresses to block the VM, even if they are not exclusive. local has the VM's interfaces on that node.
func (vm *VM) BareAddresses(local []NIC) (bare []netip.Prefix) {
	all := slices.DeleteFunc(slices.Concat(local, vm.NICs), NIC.Hinted)
	recognized := func(n NIC) bool {
		if n.MAC == (MAC{}) {
			return n.Tap != "" && slices.ContainsFunc(local, func(l NIC) bool { return l.Tap == n.Tap })
		}
		return slices.ContainsFunc(local, func(l NIC) bool { return l.MAC == n.MAC && l.Tap != "" }) ||
			!slices.ContainsFunc(all, func(o NIC) bool { return o.MAC == n.MAC && o.Network == NetworkRouted })
	}
	unrecognized := slices.DeleteFunc(slices.Clone(all), recognized)
	if len(all) == 0 || len(unrecognized) > 0 { // it is not known on which interface a declared address is
		bare = slices.Clone(vm.DeclaredInUse())
	}
	for _, n := range unrecognized {
		for _, a := range n.Addresses {
			bare = append(bare, netip.PrefixFrom(a.WithZone(""), a.BitLen()))
		}
	}
	return bare
}

// droppedOn returns the addresses that a node drops while the VM is blocked.
func (v *View) droppedOn(vm *VM, node string) []netip.Prefix {
	dropped := v.ExclusiveAddresses(vm)
	if node != "" && node == vm.Node {
		dropped = append(dropped, vm.BareAddresses(vm.NICs)...)
	}
	return dropped
}

// cuts reports whether a block of one VM drops packets of another, because the other's node drops one of its addresses. free are the
// other's addresses that are not protected.
func (v *View) cuts(blocked, other *VM, free []netip.Prefix) bool {
	dropped := v.droppedOn(blocked, other.Node)
	return slices.ContainsFunc(free, func(p netip.Prefix) bool { return slices.ContainsFunc(dropped, p.Overlaps) })
}
