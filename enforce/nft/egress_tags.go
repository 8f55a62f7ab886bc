package nft

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// etherTypeIs matches the EtherType of a frame behind a number of tags. A tag that the kernel keeps beside the frame counts, too.
func etherTypeIs(tags uint32, value uint16) []expr.Any {
	return []expr.Any{load(expr.PayloadBaseLLHeader, 12+4*tags, 2), compare(expr.CmpOpEq, byte(value>>8), byte(value))}
}

// beginsWithTag returns a test for each kind of VLAN tag (802.1Q and 802.1ad).
func beginsWithTag() [][]expr.Any {
	return [][]expr.Any{etherTypeIs(0, unix.ETH_P_8021Q), etherTypeIs(0, unix.ETH_P_8021AD)}
}

// isParsed matches packets whose transport header the kernel has found already, and which it therefore does not parse again.
func isParsed() []expr.Any {
	return []expr.Any{load(expr.PayloadBaseTransportHeader, 0, 1), compare(expr.CmpOpGte, 0)}
}

// portsOnDevices adapts the rules of a block of ports to devices. The rules first apply to packets that the kernel has parsed. Unparsed
// packets with VLAN tags are then discarded because their ports can't be read, unless they are later fragments. Finally the same rules
// apply to the remaining packets.
func portsOnDevices(rules [][]expr.Any, discard []expr.Any) (adapted [][]expr.Any) {
	for _, rule := range rules {
		adapted = append(adapted, join(isParsed(), rule))
	}
	tag := etherTypeIs(0, unix.ETH_P_8021Q)
	v4, v6 := join(tag, etherTypeIs(1, unix.ETH_P_IP)), join(tag, etherTypeIs(1, unix.ETH_P_IPV6))
	nextHeader := load(expr.PayloadBaseNetworkHeader, 6, 1)
	for _, unreadable := range [][]expr.Any{
		join(v4, bitsAreZero(6, 0x1f, 0xff)), // the offset of the fragment
		join(v6, []expr.Any{nextHeader, compare(expr.CmpOpNeq, unix.IPPROTO_FRAGMENT)}),
		join(v6, bitsAreZero(42, 0xff, 0xf8)), // the offset in the fragment header
		join(tag, etherTypeIs(1, unix.ETH_P_8021Q)),
		join(etherTypeIs(0, unix.ETH_P_8021AD), etherTypeIs(1, unix.ETH_P_8021Q)),
	} {
		adapted = append(adapted, join(unreadable, discard))
	}
	return append(adapted, rules...)
}

// bitsAreZero matches if none of these bits is set at an offset of the network header.
func bitsAreZero(offset uint32, bits ...byte) []expr.Any {
	n, none := uint32(len(bits)), make([]byte, len(bits))
	return []expr.Any{
		load(expr.PayloadBaseNetworkHeader, offset, n),
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: n, Mask: bits, Xor: none},
		compare(expr.CmpOpEq, none...),
	}
}
