package nft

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
	portHTTP, portHTTPS = 80, 443
	// markReject is the mark of frames that a bridge hands to the node's own network stack to have them rejected: "pal" and a number. No
	// other program sees a packet with it.
	markReject = 0x70616c01
	// markVisitor is the mark by which routing delivers a visitor's packet to this node's page, although it has the address of a VM. Package
	// page adds the routing rule for it.
	markVisitor = 0x70616c02
	// markOwnVisit is the mark of a request that this node itself sends to a redirected address, until the request is routed anew.
	markOwnVisit = 0x70616c03
)

func join(parts ...[]expr.Any) []expr.Any { return slices.Concat(parts...) }

// depth is the position of the IP header in a frame.
type depth uint8

const (
	// outer is directly behind the Ethernet header, or behind one VLAN tag, which the kernel removes.
	outer depth = iota
	// behindTag is behind a second tag, which the kernel takes for the beginning of the network header.
	behindTag
	// pastTags is behind all tags of a frame from a packet socket: the kernel knows where the network header is, but reports the type of
	// the first tag as the protocol.
	pastTags
	// untagged is directly behind the Ethernet header of a frame that has no tag at all.
	untagged
	// parsedTag is behind a tag that the kernel keeps beside the frame, in a packet whose headers it has parsed.
	parsedTag
)

func isARP() []expr.Any    { return metaIs(expr.MetaKeyPROTOCOL, 0x08, 0x06) }
func toHTTP() []expr.Any   { return append(l4(unix.IPPROTO_TCP), portIs(2, portHTTP)...) }
func fromHTTP() []expr.Any { return append(l4(unix.IPPROTO_TCP), portIs(0, portHTTP)...) }
func toHTTPS() []expr.Any  { return append(l4(unix.IPPROTO_TCP), portIs(2, portHTTPS)...) }

// udpBetween matches UDP from one port to another.
func udpBetween(from, to uint16) []expr.Any {
	return join(l4(unix.IPPROTO_UDP), []expr.Any{
		load(expr.PayloadBaseTransportHeader, 0, 4), compare(expr.CmpOpEq, byte(from>>8), byte(from), byte(to>>8), byte(to)),
	})
}

// dhcpRequests returns a test for the requests of DHCP and one for those of DHCPv6. Both match only requests to all servers of the link:
// with requests to any address, a VM could send data out.
func dhcpRequests(f nfnetlink.Family) [][]expr.Any {
	to := func(k nftset.Kind, address string) []expr.Any {
		return append(join(isProtocol(f, k), outer.address(f, dest, k)), compare(expr.CmpOpEq, netip.MustParseAddr(address).AsSlice()...))
	}
	return [][]expr.Any{join(udpBetween(68, 67), to(nftset.IPv4, "255.255.255.255")), join(udpBetween(546, 547), to(nftset.IPv6, "ff02::1:2"))}
}

// dhcpAnswers returns a test for the answers of DHCP and one for those of DHCPv6.
func dhcpAnswers() [][]expr.Any { return [][]expr.Any{udpBetween(67, 68), udpBetween(547, 546)} }

// ICMPv6 types of neighbour discovery.
const (
	solicitation  = 135
	advertisement = 136
)

// isNeighbour matches IPv6 neighbour solicitations and advertisements.
func isNeighbour(f nfnetlink.Family) []expr.Any {
	return join(isProtocol(f, nftset.IPv6), l4(unix.IPPROTO_ICMPV6), []expr.Any{
		load(expr.PayloadBaseTransportHeader, 0, 1), compare(expr.CmpOpGte, solicitation), compare(expr.CmpOpLte, advertisement),
	})
}

// isReset matches TCP resets.
func isReset() []expr.Any {
	return join(l4(unix.IPPROTO_TCP), []expr.Any{load(expr.PayloadBaseTransportHeader, 13, 1)}, hasBits(4))
}

// isProhibited matches the answer "communication administratively prohibited" of ICMP.
func isProhibited(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	if k == nftset.IPv4 {
		return join(isProtocol(f, k), l4(unix.IPPROTO_ICMP), portIs(0, 3<<8|13))
	}
	return join(isProtocol(f, k), l4(unix.IPPROTO_ICMPV6), portIs(0, 1<<8|1))
}

func hasMark(mark uint32) []expr.Any {
	return metaIs(expr.MetaKeyMARK, binary.NativeEndian.AppendUint32(nil, mark)...)
}

func lacksMark(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1}, compare(expr.CmpOpNeq, binary.NativeEndian.AppendUint32(nil, mark)...),
	}
}

func setMark(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binary.NativeEndian.AppendUint32(nil, mark)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

// isTagged returns a test for each kind of VLAN tag (802.1Q and 802.1ad). It matches if a tag is left after the kernel has removed the
// first one.
func isTagged() [][]expr.Any {
	return [][]expr.Any{metaIs(expr.MetaKeyPROTOCOL, 0x81, 0x00), metaIs(expr.MetaKeyPROTOCOL, 0x88, 0xa8)}
}

// notReserved matches frames to all addresses except 01:80:c2:00:00:00 to 01:80:c2:00:00:0f, which bridges do not pass on.
func notReserved() []expr.Any {
	return []expr.Any{
		load(expr.PayloadBaseLLHeader, 0, 6),
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 6,
			Mask: []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xf0}, Xor: make([]byte, 6)},
		compare(expr.CmpOpNeq, 0x01, 0x80, 0xc2, 0, 0, 0),
	}
}

// interfaceName returns a name, or a kind, of an interface in the form that the kernel compares.
func interfaceName(s string) []byte {
	b := make([]byte, unix.IFNAMSIZ)
	copy(b, s)
	return b
}

// Proxmox VE puts a guest whose interface has firewall=1 on a bridge of its own, called fwbr100i0. A pair of interfaces connects it to the
// bridge that the guest is configured for: fwln100i0 is the port of the guest's own bridge, fwpr100p0 that of the other. Proxmox VE's rules
// recognize the interfaces by these names, too.
func inGuestBridge() []expr.Any   { return metaIs(expr.MetaKeyIIFNAME, []byte("fwbr")...) } // packets come from it only with br_netfilter
func toGuestBridge() []expr.Any   { return metaIs(expr.MetaKeyIIFNAME, []byte("fwln")...) }
func fromGuestBridge() []expr.Any { return metaIs(expr.MetaKeyIIFNAME, []byte("fwpr")...) }

const (
	metaIIFKind expr.MetaKey = 26 // NFT_META_IIFKIND
	metaOIFKind expr.MetaKey = 27 // NFT_META_OIFKIND
)

// isBridge matches if an interface is a bridge. The test can't be inverted: a physical card has no kind, and the kernel then ends the rule
// before it compares anything.
func isBridge(key expr.MetaKey) []expr.Any { return metaIs(key, interfaceName("bridge")...) }

// find looks up a field of the packet in a set. If the set is a verdict map, the packet goes to the chain that the map has for it.
func (c chain) find(n namedSet, m match) []expr.Any {
	var protocol []expr.Any
	lookup := &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: n.name}
	if m == source || m == dest {
		protocol, lookup.SourceRegister = c.depth.isProtocol(c.family, n.id.Base.Kind), c.depth.register(c.family)
	}
	if n.id.Base.Chained() {
		lookup.IsDestRegSet, lookup.DestRegister = true, unix.NFT_REG_VERDICT
	}
	return append(join(protocol, c.field(n.id.Base, m)), lookup)
}

// field loads a field of the packet as a key of a set.
func (c chain) field(b nftset.Base, m match) []expr.Any {
	switch m {
	case inTap, gotTap:
		return []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1}}
	case outTap, sentTap:
		return []expr.Any{&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: unix.NFT_REG_1}}
	case sourceMAC:
		return []expr.Any{load(expr.PayloadBaseLLHeader, 6, 6)}
	case destMAC:
		return []expr.Any{load(expr.PayloadBaseLLHeader, 0, 6)}
	default:
		return join(c.depth.address(c.family, m, b.Kind), shorten(b, c.depth.register(c.family)))
	}
}

// shorten masks the address in a register to the prefix length of the set.
func shorten(b nftset.Base, register uint32) []expr.Any {
	if !b.Masked() {
		return nil
	}
	n := b.KeyLen()
	return []expr.Any{&expr.Bitwise{
		SourceRegister: register, DestRegister: register, Len: uint32(n), Mask: net.CIDRMask(int(b.Bits), n*8), Xor: make([]byte, n),
	}}
}

// address returns the action that changes the destination of a frame to the hardware address of a bridge of this node, and accepts the
// frame.
func address(bridge fsm.MAC) []expr.Any {
	return append([]expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: bridge[:]},
		&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1, Base: expr.PayloadBaseLLHeader, Offset: 0, Len: 6},
		&expr.Immediate{Register: unix.NFT_REG_1, Data: []byte{unix.PACKET_HOST}},
		&expr.Meta{Key: expr.MetaKeyPKTTYPE, SourceRegister: true, Register: unix.NFT_REG_1},
	}, verdict(expr.VerdictAccept, "")...)
}

// setTCPPort returns the action that changes the source port (offset 0) or the destination port (offset 2) of a TCP packet. Unlike NAT, it
// does not turn on connection tracking, which would then track the packets of all VMs on the node.
func setTCPPort(offset uint32, port uint16) []expr.Any {
	const checksum = 16 // its offset in the header
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binary.BigEndian.AppendUint16(nil, port)},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2,
			CsumType: expr.CsumTypeInet, CsumOffset: checksum,
		},
	}
}

// reset answers with a TCP reset. prohibit answers with the ICMP error "administratively prohibited".
func reset() []expr.Any { return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

func prohibit() []expr.Any {
	return []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}
}

// dropIn returns the expressions that drop a packet. On egress a drop is an error to the packet socket that sends, and Open vSwitch then
// discards the rest of its burst, which has packets of other guests. So in the family netdev, the rule forwards the packet to an interface
// that can't exist: the kernel frees the packet and reports success.
func dropIn(f nfnetlink.Family) []expr.Any {
	if f != ruleset.Netdev {
		return verdict(expr.VerdictDrop, "")
	}
	return []expr.Any{&expr.Immediate{Register: unix.NFT_REG_1, Data: []byte{0, 0, 0, 0}}, ruleset.Forward{}}
}

// jumps returns a rule for each test that calls a chain.
func jumps(tests [][]expr.Any, chain string) (rules [][]expr.Any) {
	for _, test := range tests {
		rules = append(rules, join(test, verdict(expr.VerdictJump, chain)))
	}
	return rules
}

func goTo(chain string) []expr.Any { return verdict(expr.VerdictGoto, chain) }

func verdict(k expr.VerdictKind, chain string) []expr.Any {
	return []expr.Any{&expr.Verdict{Kind: k, Chain: chain}}
}

func load(from expr.PayloadBase, offset, n uint32) expr.Any {
	return &expr.Payload{DestRegister: unix.NFT_REG_1, Base: from, Offset: offset, Len: n}
}

func compare(op expr.CmpOp, data ...byte) expr.Any {
	return &expr.Cmp{Op: op, Register: unix.NFT_REG_1, Data: data}
}

func metaIs(key expr.MetaKey, data ...byte) []expr.Any {
	return []expr.Any{&expr.Meta{Key: key, Register: unix.NFT_REG_1}, compare(expr.CmpOpEq, data...)}
}

// l4 matches the transport protocol, also behind extension headers of IPv6.
func l4(protocol byte) []expr.Any { return metaIs(expr.MetaKeyL4PROTO, protocol) }

// portIs matches two bytes of the transport header.
func portIs(offset uint32, v uint16) []expr.Any {
	return []expr.Any{load(expr.PayloadBaseTransportHeader, offset, 2), compare(expr.CmpOpEq, byte(v>>8), byte(v))}
}

// isProtocol matches IPv4 or IPv6. On bridges and devices the kernel reports the protocol behind one VLAN tag.
func isProtocol(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	switch {
	case f != ruleset.Inet && k == nftset.IPv4:
		return metaIs(expr.MetaKeyPROTOCOL, 0x08, 0x00)
	case f != ruleset.Inet:
		return metaIs(expr.MetaKeyPROTOCOL, 0x86, 0xdd)
	case k == nftset.IPv6:
		return metaIs(expr.MetaKeyNFPROTO, unix.NFPROTO_IPV6)
	default:
		return metaIs(expr.MetaKeyNFPROTO, unix.NFPROTO_IPV4)
	}
}

// isProtocol matches IPv4 or IPv6 at a depth.
func (d depth) isProtocol(f nfnetlink.Family, k nftset.Kind) []expr.Any {
	protocol, version := []byte{0x08, 0x00}, byte(0x40)
	if k == nftset.IPv6 {
		protocol, version = []byte{0x86, 0xdd}, 0x60
	}
	switch d {
	case behindTag:
		return []expr.Any{load(expr.PayloadBaseNetworkHeader, 2, 2), compare(expr.CmpOpEq, protocol...)}
	case untagged:
		return etherTypeIs(0, binary.BigEndian.Uint16(protocol))
	case parsedTag:
		return join([]expr.Any{load(expr.PayloadBaseLLHeader, 12, 2), compare(expr.CmpOpNeq, protocol...)}, isParsed(), protocolBetween(k))
	case pastTags:
		return []expr.Any{
			load(expr.PayloadBaseNetworkHeader, 0, 1),
			&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 1, Mask: []byte{0xf0}, Xor: []byte{0}},
			compare(expr.CmpOpEq, version),
		}
	default:
		if f == ruleset.Netdev {
			return protocolBetween(k)
		}
		return isProtocol(f, k)
	}
}

// address loads a packet's source or destination into d.register(f).
func (d depth) address(f nfnetlink.Family, m match, k nftset.Kind) []expr.Any {
	n := uint32(nftset.Base{Kind: k}.KeyLen())
	offset := uint32(12) // of the IPv4 source
	if k == nftset.IPv6 {
		offset = 8
	}
	if m == dest {
		offset += n
	}
	switch {
	case d == behindTag && f == ruleset.Bridge:
		return join(protocolHint(k), loadBehindTag(offset, n))
	case d == behindTag:
		return []expr.Any{load(expr.PayloadBaseNetworkHeader, offset+vlanTagBytes, n)}
	case d == pastTags && f == ruleset.Bridge:
		return append(protocolHint(k), load(expr.PayloadBaseNetworkHeader, offset, n))
	default:
		return []expr.Any{load(expr.PayloadBaseNetworkHeader, offset, n)}
	}
}
