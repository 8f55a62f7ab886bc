package fsm

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// NIC is one network interface of a VM as its node's hypervisor reports it.
type NIC struct {
	MAC MAC `pb:"1,full" audit:"mac"`
	// Tap is the host side interface on the VM's node ("vnet3", "tap101i0"), empty if unknown.
	Tap string `pb:"2" audit:"tap"`
	// Network is the kind of network that the interface is connected to, one of the constants below; empty if the node did not report it.
	Network   string       `pb:"4" audit:"network"`
	Addresses []netip.Addr `pb:"3" audit:"addresses"`
	// ManagedBy names the platform that manages the interface's network, such as "openstack"; empty if none is known to. The platform
	// connects the interface on every node, so Palisade leaves its wiring alone.
	ManagedBy string `pb:"5,since=9" audit:"managed_by"`
}

// Kinds of network. They differ in the path of a guest's packets.
const (
	NetworkBridge      = "bridge"                // through a Linux bridge
	NetworkRouted      = "routed"                // routed by the node's own network stack
	NetworkMacvtap     = "macvtap"               // through a macvtap device
	NetworkOpenVSwitch = "openvswitch"           // through the kernel datapath of Open vSwitch
	NetworkUserspace   = "openvswitch-userspace" // a program on the node reads them from a packet socket and forwards them
	NetworkHostdev     = "hostdev"               // the guest has the device (SR-IOV): the node's kernel never sees them
	NetworkVhostUser   = "vhostuser"             // a program reads them from the guest's memory (DPDK)
	NetworkVDPA        = "vdpa"                  // a device reads them from the guest's memory
	NetworkUser        = "user"                  // QEMU translates them into connections of its own
	NetworkUnknown     = "unknown"
	// NetworkHint marks a NIC that does not stand for an interface. It lists addresses that the VM's customer may have invented. They are
	// shown and can be searched, but a block of the VM does not drop their packets, see NIC.Hinted. A separate field for them would have
	// needed a new command format.
	NetworkHint = "hint"
)

// Enforceable reports whether a node can drop packets of the interface. It can't on a kind of network that it does not know.
func (n NIC) Enforceable() bool {
	return slices.Contains([]string{"", NetworkBridge, NetworkRouted, NetworkMacvtap, NetworkOpenVSwitch, NetworkUserspace, NetworkHint},
		n.Network)
}

// Hinted reports whether the addresses are only hints. Another VM may use them, and must not be cut off with this one.
func (n NIC) Hinted() bool { return n.Network == NetworkHint }

// OnDevice reports whether a node has to filter the interface's packets on network devices (nftables' family netdev, XDP), because they
// pass neither a bridge nor the node's network stack. There, a packet can be dropped but not answered.
func (n NIC) OnDevice() bool {
	return n.Network == NetworkMacvtap || n.Network == NetworkOpenVSwitch || n.Network == NetworkUserspace
}

// Equal reports whether two reports of an interface are the same.
func (n NIC) Equal(o NIC) bool {
	return n.MAC == o.MAC && n.Tap == o.Tap && n.Network == o.Network && n.ManagedBy == o.ManagedBy && slices.Equal(n.Addresses, o.Addresses)
}

// SameNICs reports whether two reports of a VM's interfaces are the same.
func SameNICs(a, b []NIC) bool { return slices.EqualFunc(a, b, NIC.Equal) }

// MAC is an Ethernet hardware address; comparable, so that it can be a map key.
type MAC [6]byte

// ParseMAC reads "52:54:00:12:34:56" or the dash and dot forms of net.ParseMAC, 6 bytes only.
func ParseMAC(s string) (MAC, error) {
	hw, err := net.ParseMAC(s)
	if err != nil {
		return MAC{}, err
	}
	if len(hw) != len(MAC{}) {
		return MAC{}, fmt.Errorf("MAC %q has %d bytes, want 6", s, len(hw))
	}
	return MAC(hw), nil
}

// String returns the colon form in lower case.
func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

// AppendText appends the colon form.
func (m MAC) AppendText(b []byte) ([]byte, error) { return append(b, m.String()...), nil }

// MarshalText returns the colon form.
func (m MAC) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads any form that ParseMAC reads.
func (m *MAC) UnmarshalText(b []byte) error {
	v, err := ParseMAC(string(b))
	if err != nil {
		return err
	}
	*m = v
	return nil
}
