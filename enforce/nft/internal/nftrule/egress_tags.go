package nftrule

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// EtherTypeIs matches the EtherType of a frame behind a number of tags. A tag that the kernel keeps beside the frame counts, too.
func EtherTypeIs(tags uint32, value uint16) []expr.Any {
	return []expr.Any{Load(expr.PayloadBaseLLHeader, 12+4*tags, 2), Compare(expr.CmpOpEq, byte(value>>8), byte(value))}
}

// BeginsWithTag returns a test for each kind of VLAN tag (802.1Q and 802.1ad).
func BeginsWithTag() [][]expr.Any {
	return [][]expr.Any{EtherTypeIs(0, unix.ETH_P_8021Q), EtherTypeIs(0, unix.ETH_P_8021AD)}
}

// IsParsed matches packets whose transport header the kernel has found already, and which it therefore does not parse again.
func IsParsed() []expr.Any {
	return []expr.Any{Load(expr.PayloadBaseTransportHeader, 0, 1), Compare(expr.CmpOpGte, 0)}
}

// portsOnDevices adapts the rules of a block of ports to devices. The rules first apply to packets that the kernel has parsed. Unparsed
// packets with VLAN tags are then discarded because their ports can't be read, unless they are later fragments. Finally the same rules
// apply to the remaining packets.
func portsOnDevices(rules [][]expr.Any, discard []expr.Any) (adapted [][]expr.Any) {
	for _, rule := range rules {
		adapted = append(adapted, Join(IsParsed(), rule))
	}
	tag := EtherTypeIs(0, unix.ETH_P_8021Q)
	v4, v6 := Join(tag, EtherTypeIs(1, unix.ETH_P_IP)), Join(tag, EtherTypeIs(1, unix.ETH_P_IPV6))
	nextHeader := Load(expr.PayloadBaseNetworkHeader, 6, 1)
	for _, unreadable := range [][]expr.Any{
		Join(v4, bitsAreZero(6, 0x1f, 0xff)), // the offset of the fragment
		Join(v6, []expr.Any{nextHeader, Compare(expr.CmpOpNeq, unix.IPPROTO_FRAGMENT)}),
		Join(v6, bitsAreZero(42, 0xff, 0xf8)), // the offset in the fragment header
		Join(tag, EtherTypeIs(1, unix.ETH_P_8021Q)),
		Join(EtherTypeIs(0, unix.ETH_P_8021AD), EtherTypeIs(1, unix.ETH_P_8021Q)),
	} {
		adapted = append(adapted, Join(unreadable, discard))
	}
	return append(adapted, rules...)
}

// bitsAreZero matches if none of these bits is set at an offset of the network header.
func bitsAreZero(offset uint32, bits ...byte) []expr.Any {
	n, none := uint32(len(bits)), make([]byte, len(bits))
	return []expr.Any{
		Load(expr.PayloadBaseNetworkHeader, offset, n),
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: n, Mask: bits, Xor: none},
		Compare(expr.CmpOpEq, none...),
	}
}
