package fsm

import (
	"regexp"
	"slices"
	"strings"
)

// fixedTapForm matches the taps of Neutron, which are named after the port's UUID, and those of OpenNebula, which are named after the VM's
// id. Apply depends on it, so another form needs a new format.
var fixedTapForm = regexp.MustCompile(`^(tap[0-9a-f]{8}-[0-9a-f]{2}|one-[0-9]+-[0-9]+)$`)

// FixedTap reports whether a cloud platform has made the name of a tap from an id that it never reuses and that customers can't choose. The
// NIC then has this tap on every node and after every boot.
func FixedTap(name string) bool {
	return strings.Contains(name, "-") && fixedTapForm.MatchString(name)
}

// CustomerMAC reports whether the NIC belongs to a platform that lets customers choose MAC addresses.
func (n NIC) CustomerMAC() bool {
	return n.ManagedBy == "openstack" || n.ManagedBy == "opennebula" || FixedTap(n.Tap)
}

// ExclusiveMAC reports whether rules may recognize a VM's packets by the MAC address of one of its NICs. They may not if the customer can
// choose the address, or if a node, a gateway or another VM has it too. The VM need not be in the state.
func (v *View) ExclusiveMAC(vm string, n NIC) bool {
	const group = 1
	if n.MAC == (MAC{}) || n.MAC[0]&group != 0 || n.CustomerMAC() || virtualRouterMAC(n.MAC) {
		return false
	}
	if _, found := v.protectedSet().nodeMACs[n.MAC]; found {
		return false
	}
	for other := range v.VMsWithHardware(n.MAC) {
		if slices.ContainsFunc(other.NICs, func(o NIC) bool { return o.MAC == n.MAC && (other.ID != vm || o.CustomerMAC()) }) {
			return false
		}
	}
	return true
}

// virtualRouterMAC reports whether an address is reserved for redundant gateways. These also serve VLANs in which no node has a route.
func virtualRouterMAC(m MAC) bool {
	switch [4]byte(m[:4]) {
	case [4]byte{0x00, 0x00, 0x5e, 0x00}: // VRRP and CARP
		return m[4] == 1 || m[4] == 2
	case [4]byte{0x00, 0x00, 0x0c, 0x07}: // HSRP version 1
		return m[4] == 0xac
	case [4]byte{0x00, 0x00, 0x0c, 0x9f}: // HSRP version 2
		return m[4] >= 0xf0
	case [4]byte{0x00, 0x05, 0x73, 0xa0}: // HSRP for IPv6
		return m[4] < 0x10
	}
	return false
}
