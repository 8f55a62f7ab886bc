package nics

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// Request is the first packet of a connection: a TCP SYN, or a UDP datagram. It has a checksum, so a node can translate its addresses.
type Request struct {
	From, To            *Guest // on one node, and not on Open vSwitch
	Source, Destination netip.AddrPort
	TCP                 bool
}

// Send sends the request several times, and returns how many have arrived, with whichever addresses.
func (r Request) Send(times int) (arrived int, err error) {
	id := rand.Uint64()
	frame := r.frame(id)
	r.To.drain(nil) // flooded frames may have filled its queue
	for range times {
		if err := r.From.write(frame); err != nil {
			return 0, err
		}
	}
	r.To.read(func(found uint64) { // the kernel passes a frame from tap to tap within the call of write
		if found == id {
			arrived++
		}
	})
	return arrived, nil
}

func (r Request) frame(id uint64) []byte {
	payload := binary.BigEndian.AppendUint64([]byte(magic), id)
	protocol, header, checksumAt := byte(unix.IPPROTO_UDP), append(be16(8+len(payload)), 0, 0), 6
	if r.TCP {
		protocol, header, checksumAt = unix.IPPROTO_TCP, []byte{0, 0, 1, 0, 0, 0, 0, 0, 0x50, 0x02, 0xff, 0xff, 0, 0, 0, 0}, 16
	}
	segment := slices.Concat(be16(int(r.Source.Port())), be16(int(r.Destination.Port())), header, payload)
	source, destination := r.Source.Addr(), r.Destination.Addr()
	pseudoHeader := slices.Concat(source.AsSlice(), destination.AsSlice(), be16(int(protocol)), be16(len(segment)))
	copy(segment[checksumAt:], checksum(slices.Concat(pseudoHeader, segment)))
	nextHop := r.To.MAC
	if r.From.Network == fsm.NetworkRouted {
		nextHop = routerMAC()
	}
	return slices.Concat(nextHop[:], r.From.MAC[:], ipPacket(source, destination, protocol, segment))
}
