package state

import (
	"net"
	"strconv"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// A link has a tunnel on both nodes. On the home node, the tunnel is a port of the home bridge or, if the node routes the VM, takes the
// place of the VM's interface. On the away node, it is a port of a bridge that belongs to this link alone; the other port of that bridge is
// the VM's.
const (
	TunnelPrefix  = feature.TunnelPrefix
	SegmentPrefix = "ps"
	// A second address adds a cable: a veth pair from the link's bridge to the bridge of the away node's own network.
	CablePrefix = "pt"
	PlugPrefix  = "pu"
	// The test of the node's firewall adds a veth pair for a moment: a port of a bridge, and the end that sends and receives.
	TestPortPrefix = "pq"
	TesterPrefix   = "pr"
)

// TunnelName returns the name of the link's VXLAN interface.
func (l *StoredLink) TunnelName() string { return TunnelPrefix + l.ID() }

// SegmentName returns the name of the link's bridge on the away node.
func (l *StoredLink) SegmentName() string { return SegmentPrefix + l.ID() }

// CableName returns the name of a second address's veth in the link's bridge.
func (l *StoredLink) CableName() string { return CablePrefix + l.ID() }

// PlugName returns the name of a second address's veth in the away node's own bridge.
func (l *StoredLink) PlugName() string { return PlugPrefix + l.ID() }

// NumberOf returns the number of the link that an interface belongs to by its name, 0 if it belongs to none.
func NumberOf(name string) uint32 {
	for _, prefix := range []string{TunnelPrefix, SegmentPrefix, CablePrefix, PlugPrefix, TestPortPrefix, TesterPrefix} {
		if digits, found := strings.CutPrefix(name, prefix); found && !strings.HasPrefix(digits, "0") {
			if n, err := strconv.ParseUint(digits, 10, 32); err == nil && n <= MaxNumber {
				return uint32(n)
			}
		}
	}
	return 0
}

// IsTester reports whether an interface is one end of the veth pair that tests the firewall.
func IsTester(name string) bool {
	return NumberOf(name) != 0 && (strings.HasPrefix(name, TestPortPrefix) || strings.HasPrefix(name, TesterPrefix))
}

// IsCable reports whether an interface is one end of the veth pair of a second address.
func IsCable(name string) bool {
	return NumberOf(name) != 0 && (strings.HasPrefix(name, CablePrefix) || strings.HasPrefix(name, PlugPrefix))
}

// The last byte of a hardware address in a link says what the address belongs to.
const (
	MACTunnel = iota + 1
	MACBridge // the link's own bridge
	MACGuest  // the host interface of a VM that is routed at home, see netdev.Kernel.Free
	MACCable
	MACPlug
	macRouter // the router of a second address, as the VM sees it
	MACTestPort
	MACTester
	MACTestHost // the sender and receiver of the packets that test a firewall
)

// HardwareAddr returns a hardware address for a link. It is high, because a bridge takes the lowest address of its ports for itself: if it
// took this one, its neighbours would lose the node. The address also shows that the interface is Palisade's.
func HardwareAddr(number uint32, last byte) net.HardwareAddr {
	return net.HardwareAddr{0xfe, 0xff, byte(number >> 16), byte(number >> 8), byte(number), last}
}

// RouterMAC is the MAC address at which the VM sees the router. The router's real one is not used, because it may equal that of the VM's
// gateway at home: routers with VRRP often have the same one.
func (l *StoredLink) RouterMAC() fsm.MAC { return fsm.MAC(HardwareAddr(l.Number, macRouter)) }
