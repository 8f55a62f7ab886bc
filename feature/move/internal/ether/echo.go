package ether

import (
	"encoding/binary"
	"math"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// Echo returns an ICMPv6 echo request (RFC 4443) for a host whose IP addresses are unknown. It goes to the group of all nodes, but in a
// frame that only this host takes. The sender has the link-local address that follows from its MAC address (RFC 4291).
func Echo(to fsm.MAC) FrameFrom {
	return func(from net.HardwareAddr) []byte {
		const echoRequest, hopLimit = 128, 1
		source := []byte{0xfe, 0x80, 0, 0, 0, 0, 0, 0, from[0] ^ 2, from[1], from[2], 0xff, 0xfe, from[3], from[4], from[5]}
		addresses := slices.Concat(source, netip.IPv6LinkLocalAllNodes().AsSlice())
		message := []byte{echoRequest, 0, 0, 0, 0, 0, 0, 0}
		size := byte(len(message))
		binary.BigEndian.PutUint16(message[2:], checksum(slices.Concat(addresses, []byte{0, size, 0, unix.IPPROTO_ICMPV6}, message)))
		return slices.Concat(to[:], from, binary.BigEndian.AppendUint16(nil, unix.ETH_P_IPV6),
			[]byte{6 << 4, 0, 0, 0, 0, size, unix.IPPROTO_ICMPV6, hopLimit}, addresses, message)
	}
}

// checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&math.MaxUint16 + sum>>16
	}
	return ^uint16(sum)
}
