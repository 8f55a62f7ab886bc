package nftrule

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/internal/replies"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
)

// MayBeReply returns tests of which one matches if a packet may belong to an exchange that its receiver began. None matches a packet whose
// headers can't be read, such as a SYN that is split into tiny fragments.
func MayBeReply(f nfnetlink.Family, k nftset.Kind) [][]expr.Any {
	later := laterFragment4(f)
	if k == nftset.IPv6 {
		later = laterFragment6(f)
	}
	// Later fragments have no ports, and are useless without the first one.
	return append([][]expr.Any{later}, transport{is: L4, base: expr.PayloadBaseTransportHeader}.replies(k)...)
}

// MayBeUnparsedReply is MayBeReply for frames at the depth PastTags, in which the kernel has only found the IP header. It does not look
// behind IPv4 options, or extension headers other than that of a fragment.
func MayBeUnparsedReply(k nftset.Kind) [][]expr.Any {
	const network = expr.PayloadBaseNetworkHeader
	byteIs := func(offset uint32, value byte) []expr.Any {
		return []expr.Any{Load(network, offset, 1), Compare(expr.CmpOpEq, value)}
	}
	behind := func(header []expr.Any, protocolAt, length uint32) [][]expr.Any {
		is := func(protocol byte) []expr.Any { return Join(header, byteIs(protocolAt, protocol)) }
		return transport{is, network, length}.replies(k)
	}
	if k == nftset.IPv4 {
		later := Join([]expr.Any{Load(network, 6, 2)}, hasBits(0x1f, 0xff))
		return append(behind(byteIs(0, 0x45), 9, 20), later)
	}
	fragment := byteIs(6, unix.IPPROTO_FRAGMENT)
	later := Join(fragment, []expr.Any{Load(network, 42, 2)}, hasBits(0xff, 0xf8))
	return append(append(behind(nil, 6, 40), behind(fragment, 40, 48)...), later)
}

// transport says where rules find the transport header of a packet.
type transport struct {
	is     func(protocol byte) []expr.Any
	base   expr.PayloadBase
	offset uint32
}

// replies returns the match expressions for each kind of packet in replies.Kinds.
func (t transport) replies(k nftset.Kind) (tests [][]expr.Any) {
	const flags, ack, reset = 13, 0x10, 0x04
	for _, r := range replies.Kinds(k == nftset.IPv6) {
		test := t.is(r.Protocol)
		switch r.Protocol {
		case unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
			test = Join(test, t.between(0, 1, r.First, r.Last))
		case unix.IPPROTO_TCP:
			test = Join(test, t.between(2, 2, r.First, r.Last), []expr.Any{Load(t.base, t.offset+flags, 1)}, hasBits(ack|reset))
		case unix.IPPROTO_UDP:
			if r.SourcePort != 0 {
				test = Join(test, t.between(0, 2, r.SourcePort, r.SourcePort))
			}
			test = Join(test, t.between(2, 2, r.First, r.Last))
		}
		tests = append(tests, test)
	}
	return tests
}

// between matches if a field of one or two bytes is in a range.
func (t transport) between(offset, n uint32, first, last uint16) []expr.Any {
	compare := func(op expr.CmpOp, v uint16) expr.Any { return Compare(op, []byte{byte(v >> 8), byte(v)}[2-n:]...) }
	load := Load(t.base, t.offset+offset, n)
	if first == last {
		return []expr.Any{load, compare(expr.CmpOpEq, first)}
	}
	return []expr.Any{load, compare(expr.CmpOpGte, first), compare(expr.CmpOpLte, last)}
}
