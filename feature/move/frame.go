package move

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/packetsock"
)

// To find out whether two bridges are in the same segment, one node broadcasts a frame in its bridge, and the other listens in its own.
// That needs no setting, and works also where the nodes' addresses say nothing about the networks of their VMs.

const (
	// etherType is the first EtherType that IEEE 802 reserves for experiments. All systems ignore it.
	etherType = 0x88b5
	// frameHead is the length of the Ethernet header, smallest that of the smallest frame without its checksum.
	frameHead, smallest = 14, 60
	// typeOffset is the position of the EtherType in a frame.
	typeOffset = 12
)

// token makes a frame recognizable: only nodes that were asked to listen know it.
type token [16]byte

func newToken() (t token) {
	_, _ = rand.Read(t[:]) // never fails
	return t
}

// frame returns a broadcast frame with the token.
func (t token) frame(from net.HardwareAddr) []byte {
	f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, from, binary.BigEndian.AppendUint16(nil, etherType), t[:])
	return append(f, make([]byte, smallest-len(f))...)
}

// announce tells the switches of a segment that a VM is reached through this interface. It sends the RARP request that QEMU sends at the
// end of a migration.
func announce(name string, vm fsm.MAC) error {
	return send(name, func(net.HardwareAddr) []byte {
		f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, vm[:], []byte{unix.ETH_P_RARP >> 8, unix.ETH_P_RARP & 0xff},
			[]byte{0, 1, 8, 0, 6, 4, 0, 3}, // Ethernet, IPv4, reverse request
			vm[:], make([]byte, 4), vm[:], make([]byte, 4))
		return append(f, make([]byte, smallest-len(f))...)
	})
}

// frameFrom returns a frame that an interface with this hardware address sends.
type frameFrom = func(from net.HardwareAddr) []byte

// send sends frames from an interface.
func send(name string, frames ...frameFrom) error {
	dev, err := net.InterfaceByName(name)
	if err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	whole := make([][]byte, len(frames))
	for i, frame := range frames {
		whole[i] = frame(dev.HardwareAddr)
	}
	if err := packetsock.Send(dev.Index, whole...); err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	return nil
}

// withTag returns a frame with the tag of a VLAN (IEEE 802.1Q).
func withTag(frame []byte, vlan uint16) []byte {
	tag := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_8021Q), vlan)
	return slices.Concat(frame[:typeOffset], tag, frame[typeOffset:])
}

func bigEndian(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}
