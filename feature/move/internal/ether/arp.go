package ether

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// Neighbour is a host in a segment, as ARP shows it.
type Neighbour struct {
	Address netip.Addr `json:"address"`
	MAC     fsm.MAC    `json:"mac,omitzero"`
}

// The operations of ARP (RFC 826).
const (
	ARPRequest = 1
	ARPReply   = 2
)

// ARP is an ARP packet for IPv4 over Ethernet.
type ARP struct {
	Operation      uint16
	Sender, Target Neighbour
}

// arpHead is how such a packet begins: Ethernet, IPv4, and the lengths of their addresses.
const arpHead = "\x00\x01\x08\x00\x06\x04"

// Frame returns the packet in a frame from its sender. The frame is a broadcast unless the target has a MAC address.
func (p ARP) Frame() []byte {
	to := p.Target.MAC
	if to == (fsm.MAC{}) {
		to = fsm.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	}
	f := slices.Concat(to[:], p.Sender.MAC[:], binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP),
		[]byte(arpHead), binary.BigEndian.AppendUint16(nil, p.Operation),
		p.Sender.MAC[:], p.Sender.Address.AsSlice(), p.Target.MAC[:], p.Target.Address.AsSlice())
	return append(f, make([]byte, MinFrameSize-len(f))...)
}

// Probe returns the frame of a request without a sender's IP address (RFC 5227), from which no host learns anything.
func Probe(from net.HardwareAddr, target Neighbour) []byte {
	return ARP{Operation: ARPRequest, Sender: Neighbour{Address: netip.IPv4Unspecified(), MAC: fsm.MAC(from)}, Target: target}.Frame()
}

// ParseARP returns the ARP packet in a frame. ok is false if it is not one for IPv4 over Ethernet.
func ParseARP(frame []byte) (p ARP, ok bool) {
	const size = 28
	if len(frame) < HeaderSize+size || string(frame[HeaderSize:HeaderSize+len(arpHead)]) != arpHead {
		return p, false
	}
	b := frame[HeaderSize+len(arpHead):]
	host := func(b []byte) Neighbour {
		return Neighbour{MAC: fsm.MAC(b[:6]), Address: netip.AddrFrom4([4]byte(b[6:10]))}
	}
	return ARP{Operation: binary.BigEndian.Uint16(b), Sender: host(b[2:]), Target: host(b[12:])}, true
}
