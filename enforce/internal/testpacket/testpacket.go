// Package testpacket describes the canary's packets, for the canary and for the rules that must recognize them.
package testpacket

import (
	"net/netip"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

const (
	// Protocol is the IP protocol of the frames that the canary sends into its bridge. It is reserved for experiments (RFC 3692).
	Protocol = 253
	// Port is the blocked port of the canary's bridge.
	Port = "palcan1"
)

// IPv4 returns the blocked IPv4 address. Packets to 127/8 stay on the node.
func IPv4() netip.Addr { return netip.AddrFrom4([4]byte{127, 112, 97, 108}) }

// IPv6 returns the blocked IPv6 address, 100::7061:6c. It is in the discard prefix (RFC 6666).
func IPv6() netip.Addr { return netip.AddrFrom16([16]byte{0: 0x01, 12: 0x70, 13: 0x61, 15: 0x6c}) }

// MAC returns the blocked hardware address, which is locally administered.
func MAC() fsm.MAC { return fsm.MAC{0x02, 'p', 'a', 'l', 0, 1} }

// Elements returns the elements that drop the packets.
func Elements() []enforce.Element {
	return []enforce.Element{{Tap: Port}, {MAC: MAC()}, {Prefix: netip.PrefixFrom(IPv4(), 32)}, {Prefix: netip.PrefixFrom(IPv6(), 128)}}
}
