package capture

import (
	"encoding/binary"
	"math"
	"net"
	"net/netip"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// sample returns a socket filter that passes one in oneOf packets, chosen at random. It only passes packets that the host sends on the
// interface or, if sent is false, packets that it receives there.
func sample(sent bool, oneOf int) []bpf.Instruction {
	direction := bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.PACKET_OUTGOING, SkipFalse: 3}
	if !sent {
		direction.Cond = bpf.JumpNotEqual
	}
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		direction,
		bpf.LoadExtension{Num: bpf.ExtRand},
		bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: uint32(math.MaxUint32 / uint64(oneOf)), SkipTrue: 1},
		bpf.RetConstant{Val: SnapLength},
		bpf.RetConstant{Val: 0},
	}
}

// among returns the beginning of a socket filter that drops all packets that have none of the addresses. ends selects the fields to
// compare: true for the source, false for the destination. Without addresses it drops none.
func among(addresses []netip.Prefix, ends ...bool) []bpf.Instruction {
	var tests [][]bpf.Instruction
	for _, a := range addresses {
		for _, from := range ends {
			tests = append(tests, has(a, from))
		}
	}
	return anyOf(tests)
}

// anyOf returns the beginning of a socket filter that drops the packets that fail all tests; see has. Without tests it drops none.
func anyOf(tests [][]bpf.Instruction) []bpf.Instruction {
	if len(tests) == 0 {
		return nil
	}
	after := 1 // instructions behind a test: the last one drops the packet
	for _, test := range tests {
		after += len(test) + 1
	}
	var out []bpf.Instruction
	for _, test := range tests {
		after -= len(test) + 1
		out = append(append(out, test...), bpf.Jump{Skip: uint32(after)})
	}
	return append(out, bpf.RetConstant{Val: 0})
}

// goesTo is like has, for the destination of an Ethernet frame.
func goesTo(mac [6]byte) []bpf.Instruction {
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: 0, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(mac[:]), SkipTrue: 3},
		bpf.LoadAbsolute{Off: 4, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(binary.BigEndian.Uint16(mac[4:])), SkipTrue: 1},
	}
}

// has returns instructions that test a packet for an address in the prefix. If it has none, they skip the instruction that follows them.
func has(p netip.Prefix, from bool) (out []bpf.Instruction) {
	a := p.Masked().Addr()
	const networkHeader = 0xfff00000 // SKF_NET_OFF: offsets from there on count from the IP header
	kind, at := uint32(unix.ETH_P_IP), uint32(16)
	switch {
	case a.Is4() && from:
		at = 12
	case a.Is6() && from:
		kind, at = unix.ETH_P_IPV6, 8
	case a.Is6():
		kind, at = unix.ETH_P_IPV6, 24
	}
	b := a.AsSlice()
	mask := net.CIDRMask(p.Bits(), a.BitLen())
	rest := uint8(len(b) / 4 * 3) // three instructions for each four bytes
	out = append(out, bpf.LoadExtension{Num: bpf.ExtProto}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: kind, SkipTrue: rest + 1})
	for i := 0; i < len(b); i += 4 {
		rest -= 3
		out = append(out, bpf.LoadAbsolute{Off: networkHeader + at + uint32(i), Size: 4},
			bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: binary.BigEndian.Uint32(mask[i:])},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(b[i:]), SkipTrue: rest + 1})
	}
	return out
}

const etherHeader = 14

// framed puts an Ethernet header in front of an IP packet from an interface without frames, so that all captures are alike.
func framed(packet []byte) []byte {
	kind := uint16(unix.ETH_P_IP)
	if len(packet) > 0 && packet[0]>>4 == 6 {
		kind = unix.ETH_P_IPV6
	}
	return append(binary.BigEndian.AppendUint16(make([]byte, etherHeader-2, etherHeader+len(packet)), kind), packet...)
}
