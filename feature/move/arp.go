package move

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// neighbour is a host in a segment, as ARP shows it.
type neighbour struct {
	Address netip.Addr `json:"address"`
	MAC     fsm.MAC    `json:"mac,omitzero"`
}

// The operations of ARP (RFC 826).
const arpRequest, arpReply = 1, 2

// arpPacket is an ARP packet for IPv4 over Ethernet.
type arpPacket struct {
	operation      uint16
	sender, target neighbour
}

// arpHead is how an arpPacket begins: Ethernet, IPv4, and the lengths of their addresses.
const arpHead = "\x00\x01\x08\x00\x06\x04"

// frame returns the packet in a frame from its sender. The frame is a broadcast unless the target has a MAC address.
func (p arpPacket) frame() []byte {
	to := p.target.MAC
	if to == (fsm.MAC{}) {
		to = fsm.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	}
	f := slices.Concat(to[:], p.sender.MAC[:], binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP),
		[]byte(arpHead), binary.BigEndian.AppendUint16(nil, p.operation),
		p.sender.MAC[:], p.sender.Address.AsSlice(), p.target.MAC[:], p.target.Address.AsSlice())
	return append(f, make([]byte, smallest-len(f))...)
}

func parseARP(frame []byte) (p arpPacket, ok bool) {
	const size = 28
	if len(frame) < frameHead+size || string(frame[frameHead:frameHead+len(arpHead)]) != arpHead {
		return p, false
	}
	b := frame[frameHead+len(arpHead):]
	host := func(b []byte) neighbour {
		return neighbour{MAC: fsm.MAC(b[:6]), Address: netip.AddrFrom4([4]byte(b[6:10]))}
	}
	return arpPacket{operation: binary.BigEndian.Uint16(b), sender: host(b[2:]), target: host(b[12:])}, true
}
