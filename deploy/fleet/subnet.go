package fleet

import (
	"fmt"
	"net/netip"
)

// subnet is one of the fleet's subnets: 10.N.0.0/16 and fdN::/64.
type subnet int

const (
	defaultSubnet = 90 // of the first segment
	lastSubnet    = 90 // the largest value that leaves room for the other subnets
	maxSegments   = 8
)

// client returns the subnet between the router and the outside host. Only a fleet with several segments has this subnet. s is the subnet
// of the first segment.
func (s subnet) client() subnet { return s - 1 }

// routed returns the subnet of routed guests: 10.N.NODE.K and fdN::NODE:K. Each guest has a route of its own.
func (s subnet) routed() subnet { return s + 1 }

// segment returns the subnet of a segment. Segments are numbered from 0.
func (s subnet) segment(i int) subnet {
	if i == 0 {
		return s
	}
	return s.routed() + subnet(i)
}

// segment returns the number of the segment of the i-th node.
func (o Options) segment(i int) int { return (i - 1) * o.Segments / o.Nodes }

func (s subnet) prefix() netip.Prefix { return netip.PrefixFrom(s.addrs(0, 0, 0, 0)[0], 16) }

func (s subnet) node(i int) []netip.Addr { return s.addrs(0, i, 0, i) }

// gateway returns the router's addresses. In a fleet with one segment, the outside host has them.
func (s subnet) gateway() []netip.Addr { return s.addrs(0, 254, 0, 0xfffe) }

func (s subnet) guest(k int) []netip.Addr { return s.addrs(1+(k-1)/250, 1+(k-1)%250, 1, k) }

func (s subnet) unmanaged() []netip.Addr { return s.addrs(9, 1, 9, 1) }

// pool returns the second addresses for guests from other segments.
func (s subnet) pool() netip.Prefix { return netip.PrefixFrom(s.addrs(7, 16, 0, 0)[0], 28) }

// lent returns the address of the i-th lent machine.
func (s subnet) lent(i int) netip.Addr { return s.addrs(200, i, 0, 0)[0] }

// stranger returns the i-th unprotected address of the outside host.
func (s subnet) stranger(i int) netip.Addr { return s.addrs(250, i, 0, 0)[0] }

// addrs returns the addresses 10.N.C.D and fdN::GROUP:HOST.
func (s subnet) addrs(c, d, group, host int) []netip.Addr {
	digits := byte(s/10<<4 | s%10) // subnet 90 is 10.90.0.0/16 and fd90::/64
	return []netip.Addr{
		netip.AddrFrom4([4]byte{10, byte(s), byte(c), byte(d)}),
		netip.AddrFrom16([16]byte{0: 0xfd, 1: digits, 12: byte(group >> 8), 13: byte(group), 14: byte(host >> 8), 15: byte(host)}),
	}
}

func guestMAC(k int) string   { return fmt.Sprintf("52:54:00:5a:%02x:%02x", k>>8, k&0xff) }
func bridgeMAC(i int) string  { return fmt.Sprintf("02:90:00:00:00:%02x", i) }
func uplinkMAC(i int) string  { return fmt.Sprintf("02:90:00:00:01:%02x", i) }
func gatewayMAC(i int) string { return fmt.Sprintf("02:90:00:00:02:%02x", i) }
