package state

import (
	"cmp"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// Runs reports whether a VM is running or migrating.
func Runs(vm *fsm.VM) bool { return vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating }

// Leaves reports whether a node is about to leave the fleet, or has left it.
func Leaves(view *fsm.View, node string) bool {
	n, known := view.Node(node)
	return !known || n.State == fsm.NodeDrained || n.State == fsm.NodeRetired
}

// Network returns the kind of network that an interface of a VM had on the VM's old node, which the state knows. For an interface that the
// state does not have, it returns the kind on this node; for one without a MAC address, "".
func Network(view *fsm.View, id string, n fsm.NIC) string {
	network := n.Network
	if vm, known := view.VM(id); known {
		if i := slices.IndexFunc(vm.NICs, func(o fsm.NIC) bool { return o.MAC == n.MAC }); i >= 0 {
			network = vm.NICs[i].Network
		}
	}
	if n.MAC == (fsm.MAC{}) {
		return ""
	}
	return cmp.Or(network, fsm.NetworkBridge)
}

// ManagerOf returns the platform that manages the network of a guest's NIC, "" if none does. It needs both sources: the registry lacks
// the platform until a node has reported it, and this node lacks it for a tap that the hypervisor has not reported yet.
func ManagerOf(view *fsm.View, g feature.Guest, mac fsm.MAC) string {
	nics := g.NICs
	if vm, known := view.VM(g.ID); known {
		nics = slices.Concat(nics, vm.NICs)
	}
	for _, n := range nics {
		if n.MAC == mac && n.ManagedBy != "" {
			return n.ManagedBy
		}
	}
	return ""
}

// AddressesOf returns the addresses that the state knows of some NICs of a VM. Declared addresses count for all NICs.
func AddressesOf(view *fsm.View, id string, macs []fsm.MAC) (addresses []netip.Addr) {
	const limit = 8
	vm, known := view.VM(id)
	if !known {
		return nil
	}
	for _, n := range vm.NICs {
		if slices.Contains(macs, n.MAC) {
			addresses = append(addresses, n.Addresses...)
		}
	}
	for _, p := range vm.Declared {
		if p.IsSingleIP() && !slices.Contains(addresses, p.Addr()) {
			addresses = append(addresses, p.Addr())
		}
	}
	return addresses[:min(len(addresses), limit)]
}

// AllMACs returns the MAC addresses of a VM's NICs, each once.
func AllMACs(vm *fsm.VM) (macs []fsm.MAC) {
	for _, n := range vm.NICs {
		if n.MAC != (fsm.MAC{}) && !slices.Contains(macs, n.MAC) {
			macs = append(macs, n.MAC)
		}
	}
	return macs
}

// VMsWithMAC returns the VMs that have a NIC with this address.
func VMsWithMAC(view *fsm.View, mac fsm.MAC) (vms []*fsm.VM) {
	for vm := range view.VMsWithHardware(mac) {
		if slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return n.MAC == mac }) {
			vms = append(vms, vm)
		}
	}
	return vms
}

// CommonBits returns the length of the longest prefix that two addresses share.
func CommonBits(a, b netip.Addr) int {
	if a.Is4() != b.Is4() {
		return 0
	}
	x, y := a.AsSlice(), b.AsSlice()
	for i := range x {
		if d := x[i] ^ y[i]; d != 0 {
			return 8*i + bits.LeadingZeros8(d)
		}
	}
	return 8 * len(x)
}
