// Package nftrule builds the expressions of which the rules of blocks and lists consist: tests of packets, also behind VLAN tags, and
// actions.
package nftrule

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// A rule is a list of expressions: tests of the packet, usually the lookup of a field in a set, and an action. We write the expressions
// that `nft` would make of the same rule, so that "nft list" shows the rule in its usual form.

const (
	// PortHTTP is the port whose visitors are redirected.
	PortHTTP  = 80
	portHTTPS = 443
	// MarkReject is the mark of frames that a bridge hands to the node's own network stack to have them rejected: "pal" and a number. No
	// other program sees a packet with it.
	MarkReject = 0x70616c01
	// MarkVisitor is the mark by which routing delivers a visitor's packet to this node's page, although it has the address of a VM. Package
	// page adds the routing rules for it.
	MarkVisitor = 0x70616c02
	// MarkOwnVisit is the mark of a request that this node itself sends to a redirected address, until the request is routed anew.
	MarkOwnVisit = 0x70616c03
	// MarkOwnVisitRouted replaces MarkOwnVisit on such a request. A routing rule matches it, and delivers the request to the page.
	MarkOwnVisitRouted = 0x70616c04
)

// Join returns a new rule that consists of these parts.
func Join(parts ...[]expr.Any) []expr.Any { return slices.Concat(parts...) }

// Depth is the position of the IP header in a frame.
type Depth uint8

const (
	// Outer is directly behind the Ethernet header, or behind one VLAN tag, which the kernel removes.
	Outer Depth = iota
	// BehindTag is behind a second tag, which the kernel takes for the beginning of the network header.
	BehindTag
	// PastTags is behind all tags of a frame from a packet socket: the kernel knows where the network header is, but reports the type of
	// the first tag as the protocol.
	PastTags
	// Untagged is directly behind the Ethernet header of a frame that has no tag at all.
	Untagged
	// ParsedTag is behind a tag that the kernel keeps beside the frame, in a packet whose headers it has parsed.
	ParsedTag
)

// IsARP matches ARP packets.
func IsARP() []expr.Any { return MetaIs(expr.MetaKeyPROTOCOL, 0x08, 0x06) }

// ToHTTP matches TCP to port 80.
func ToHTTP() []expr.Any { return append(L4(unix.IPPROTO_TCP), PortIs(2, PortHTTP)...) }

// NotToHTTP matches packets whose transport header has anything but 80 in the place of the destination port.
func NotToHTTP() []expr.Any {
	return []expr.Any{Load(expr.PayloadBaseTransportHeader, 2, 2), Compare(expr.CmpOpNeq, 0, PortHTTP)}
}

// FromHTTP matches TCP from port 80.
func FromHTTP() []expr.Any { return append(L4(unix.IPPROTO_TCP), PortIs(0, PortHTTP)...) }

// ToHTTPS matches TCP to port 443.
func ToHTTPS() []expr.Any { return append(L4(unix.IPPROTO_TCP), PortIs(2, portHTTPS)...) }

// udpBetween matches UDP from one port to another.
func udpBetween(from, to uint16) []expr.Any {
	return Join(L4(unix.IPPROTO_UDP), []expr.Any{
		Load(expr.PayloadBaseTransportHeader, 0, 4), Compare(expr.CmpOpEq, byte(from>>8), byte(from), byte(to>>8), byte(to)),
	})
}

// DHCPRequests returns a test for the requests of DHCP and one for those of DHCPv6. Both match only requests to all servers of the link:
// with requests to any address, a VM could send data out.
func DHCPRequests(f nfnetlink.Family) [][]expr.Any {
	to := func(k nftset.Kind, address string) []expr.Any {
		return append(Join(IsProtocol(f, k), Outer.Address(f, Dest, k)), Compare(expr.CmpOpEq, netip.MustParseAddr(address).AsSlice()...))
	}
	return [][]expr.Any{Join(udpBetween(68, 67), to(nftset.IPv4, "255.255.255.255")), Join(udpBetween(546, 547), to(nftset.IPv6, "ff02::1:2"))}
}

// DHCPAnswers returns a test for the answers of DHCP and one for those of DHCPv6.
func DHCPAnswers() [][]expr.Any { return [][]expr.Any{udpBetween(67, 68), udpBetween(547, 546)} }

// ICMPv6 types of neighbour discovery.
const (
	solicitation  = 135
	advertisement = 136
)

// IsNeighbour matches IPv6 neighbour solicitations and advertisements.
func IsNeighbour(f nfnetlink.Family) []expr.Any {
	return Join(IsProtocol(f, nftset.IPv6), L4(unix.IPPROTO_ICMPV6), []expr.Any{
		Load(expr.PayloadBaseTransportHeader, 0, 1), Compare(expr.CmpOpGte, solicitation), Compare(expr.CmpOpLte, advertisement),
	})
}

// IsReset matches TCP resets.
func IsReset() []expr.Any {
	return Join(L4(unix.IPPROTO_TCP), []expr.Any{Load(expr.PayloadBaseTransportHeader, 13, 1)}, hasBits(4))
}

// IsProhibited matches the answer "communication administratively prohibited" of ICMP.
func IsProhibited(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	if k == nftset.IPv4 {
		return Join(IsProtocol(f, k), L4(unix.IPPROTO_ICMP), PortIs(0, 3<<8|13))
	}
	return Join(IsProtocol(f, k), L4(unix.IPPROTO_ICMPV6), PortIs(0, 1<<8|1))
}

// HasMark matches packets with this mark.
func HasMark(mark uint32) []expr.Any {
	return MetaIs(expr.MetaKeyMARK, binary.NativeEndian.AppendUint32(nil, mark)...)
}

// LacksMark matches packets that have none of these marks.
func LacksMark(marks ...uint32) []expr.Any {
	test := []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1}}
	for _, mark := range marks {
		test = append(test, Compare(expr.CmpOpNeq, binary.NativeEndian.AppendUint32(nil, mark)...))
	}
	return test
}

// SetMark returns the action that marks a packet.
func SetMark(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binary.NativeEndian.AppendUint32(nil, mark)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

// IsTagged returns a test for each kind of VLAN tag (802.1Q and 802.1ad). It matches if a tag is left after the kernel has removed the
// first one.
func IsTagged() [][]expr.Any {
	return [][]expr.Any{MetaIs(expr.MetaKeyPROTOCOL, 0x81, 0x00), MetaIs(expr.MetaKeyPROTOCOL, 0x88, 0xa8)}
}

// NotReserved matches frames to all addresses except 01:80:c2:00:00:00 to 01:80:c2:00:00:0f, which bridges do not pass on.
func NotReserved() []expr.Any {
	return []expr.Any{
		Load(expr.PayloadBaseLLHeader, 0, 6),
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 6,
			Mask: []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xf0}, Xor: make([]byte, 6)},
		Compare(expr.CmpOpNeq, 0x01, 0x80, 0xc2, 0, 0, 0),
	}
}

// InterfaceName returns a name, or a kind, of an interface in the form that the kernel compares.
func InterfaceName(s string) []byte {
	b := make([]byte, unix.IFNAMSIZ)
	copy(b, s)
	return b
}

// Proxmox VE puts a guest whose interface has firewall=1 on a bridge of its own, called fwbr100i0. A pair of interfaces connects it to the
// bridge that the guest is configured for: fwln100i0 is the port of the guest's own bridge, fwpr100p0 that of the other. Proxmox VE's rules
// recognize the interfaces by these names, too.

// InGuestBridge matches packets from a guest's firewall bridge itself. There are such packets only with br_netfilter.
func InGuestBridge() []expr.Any { return MetaIs(expr.MetaKeyIIFNAME, []byte("fwbr")...) }

// ToGuestBridge matches frames that enter a guest's firewall bridge from the node's bridge.
func ToGuestBridge() []expr.Any { return MetaIs(expr.MetaKeyIIFNAME, []byte("fwln")...) }

// FromGuestBridge matches frames that enter the node's bridge from a guest's firewall bridge.
func FromGuestBridge() []expr.Any { return MetaIs(expr.MetaKeyIIFNAME, []byte("fwpr")...) }

// Meta keys that package expr lacks.
const (
	MetaIIFKind expr.MetaKey = 26 // NFT_META_IIFKIND
	MetaOIFKind expr.MetaKey = 27 // NFT_META_OIFKIND
)

// IsBridge matches if an interface is a bridge. The test can't be inverted: a physical NIC has no kind, and the kernel then ends the rule
// before it compares anything.
func IsBridge(key expr.MetaKey) []expr.Any { return MetaIs(key, InterfaceName("bridge")...) }

// Shorten masks the address in a register to the prefix length of the set.
func Shorten(b nftset.Base, register uint32) []expr.Any {
	if !b.Masked() {
		return nil
	}
	n := b.KeyLen()
	return []expr.Any{&expr.Bitwise{
		SourceRegister: register, DestRegister: register, Len: uint32(n), Mask: net.CIDRMask(int(b.Bits), n*8), Xor: make([]byte, n),
	}}
}

// Address returns the action that changes the destination of a frame to the hardware address of a bridge of this node, and accepts the
// frame.
func Address(bridge fsm.MAC) []expr.Any {
	return append([]expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: bridge[:]},
		&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1, Base: expr.PayloadBaseLLHeader, Offset: 0, Len: 6},
		&expr.Immediate{Register: unix.NFT_REG_1, Data: []byte{unix.PACKET_HOST}},
		&expr.Meta{Key: expr.MetaKeyPKTTYPE, SourceRegister: true, Register: unix.NFT_REG_1},
	}, Verdict(expr.VerdictAccept, "")...)
}

// SetTCPPort returns the action that changes the source port (offset 0) or the destination port (offset 2) of a TCP packet. Unlike NAT, it
// does not turn on connection tracking, which would then track the packets of all VMs on the node.
func SetTCPPort(offset uint32, port uint16) []expr.Any {
	const checksum = 16 // its offset in the header
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2,
			CsumType: expr.CsumTypeInet, CsumOffset: checksum,
		},
	}
}

// Reset answers with a TCP reset.
func Reset() []expr.Any { return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

// Prohibit answers with the ICMP error "administratively prohibited".
func Prohibit() []expr.Any {
	return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}
}

// DropIn returns the expressions that drop a packet. On egress a drop is an error to the packet socket that sends, and Open vSwitch then
// discards the rest of its burst, which has packets of other guests. So in the family netdev, the rule forwards the packet to an interface
// that can't exist: the kernel frees the packet and reports success.
func DropIn(f nfnetlink.Family) []expr.Any {
	if f != ruleset.Netdev {
		return Verdict(expr.VerdictDrop, "")
	}
	return []expr.Any{&expr.Immediate{Register: unix.NFT_REG_1, Data: []byte{0, 0, 0, 0}}, ruleset.Forward{}}
}

// Jumps returns a rule for each test that calls a chain.
func Jumps(tests [][]expr.Any, chain string) (rules [][]expr.Any) {
	for _, test := range tests {
		rules = append(rules, Join(test, Verdict(expr.VerdictJump, chain)))
	}
	return rules
}

// GoTo continues in a chain, and does not return.
func GoTo(chain string) []expr.Any { return Verdict(expr.VerdictGoto, chain) }

// Verdict ends a rule. chain is "" unless the verdict is a jump or goto.
func Verdict(k expr.VerdictKind, chain string) []expr.Any {
	return []expr.Any{&expr.Verdict{Kind: k, Chain: chain}}
}

// Load loads n bytes of a header into register 1.
func Load(from expr.PayloadBase, offset, n uint32) expr.Any {
	return &expr.Payload{DestRegister: unix.NFT_REG_1, Base: from, Offset: offset, Len: n}
}

// Compare compares register 1 with data.
func Compare(op expr.CmpOp, data ...byte) expr.Any {
	return &expr.Cmp{Op: op, Register: unix.NFT_REG_1, Data: data}
}

// MetaIs matches packets whose meta value begins with data.
func MetaIs(key expr.MetaKey, data ...byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: unix.NFT_REG_1}, Compare(expr.CmpOpEq, data...)}
}

// L4 matches the transport protocol, also behind extension headers of IPv6.
func L4(protocol byte) []expr.Any { return MetaIs(expr.MetaKeyL4PROTO, protocol) }

// PortIs matches two bytes of the transport header.
func PortIs(offset uint32, v uint16) []expr.Any {
	return []expr.Any{Load(expr.PayloadBaseTransportHeader, offset, 2), Compare(expr.CmpOpEq, byte(v>>8), byte(v))}
}

// IsProtocol matches IPv4 or IPv6. On bridges and devices the kernel reports the protocol behind one VLAN tag.
func IsProtocol(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	switch {
	case f != ruleset.Inet && k == nftset.IPv4:
		return MetaIs(expr.MetaKeyPROTOCOL, 0x08, 0x00)
	case f != ruleset.Inet:
		return MetaIs(expr.MetaKeyPROTOCOL, 0x86, 0xdd)
	case k == nftset.IPv6:
		return MetaIs(expr.MetaKeyNFPROTO, unix.NFPROTO_IPV6)
	default:
		return MetaIs(expr.MetaKeyNFPROTO, unix.NFPROTO_IPV4)
	}
}

// IsProtocol matches IPv4 or IPv6 at a depth.
func (d Depth) IsProtocol(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	protocol, version := []byte{0x08, 0x00}, byte(0x40)
	if k == nftset.IPv6 {
		protocol, version = []byte{0x86, 0xdd}, 0x60
	}
	switch d {
	case BehindTag:
		return []expr.Any{Load(expr.PayloadBaseNetworkHeader, 2, 2), Compare(expr.CmpOpEq, protocol...)}
	case Untagged:
		return EtherTypeIs(0, binary.BigEndian.Uint16(protocol))
	case ParsedTag:
		return Join([]expr.Any{Load(expr.PayloadBaseLLHeader, 12, 2), Compare(expr.CmpOpNeq, protocol...)}, IsParsed(), protocolBetween(k))
	case PastTags:
		return []expr.Any{
			Load(expr.PayloadBaseNetworkHeader, 0, 1),
			&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 1, Mask: []byte{0xf0}, Xor: []byte{0}},
			Compare(expr.CmpOpEq, version),
		}
	default:
		if f == ruleset.Netdev {
			return protocolBetween(k)
		}
		return IsProtocol(f, k)
	}
}

// Address loads a packet's source or destination into d.Register(f).
func (d Depth) Address(f nfnetlink.Family, m Match, k nftset.Kind) []expr.Any {
	n := uint32(nftset.Base{Kind: k}.KeyLen())
	offset := uint32(12) // of the IPv4 source
	if k == nftset.IPv6 {
		offset = 8
	}
	if m == Dest {
		offset += n
	}
	switch {
	case d == BehindTag && f == ruleset.Bridge:
		return Join(ProtocolHint(k), loadBehindTag(offset, n))
	case d == BehindTag:
		return []expr.Any{Load(expr.PayloadBaseNetworkHeader, offset+vlanTagBytes, n)}
	case d == PastTags && f == ruleset.Bridge:
		return append(ProtocolHint(k), Load(expr.PayloadBaseNetworkHeader, offset, n))
	default:
		return []expr.Any{Load(expr.PayloadBaseNetworkHeader, offset, n)}
	}
}
