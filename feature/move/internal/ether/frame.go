// Package ether builds, sends and receives the Ethernet frames by which nodes test segments and links: broadcasts with a token, and ARP.
package ether

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
)

// To find out whether two bridges are in the same segment, one node broadcasts a frame in its bridge, and the other listens in its own.
// That needs no setting, and works also where the nodes' addresses say nothing about the networks of their VMs.

const (
	// TestType is the first EtherType that IEEE 802 reserves for experiments. All systems ignore it.
	TestType = 0x88b5
	// HeaderSize is the length of the Ethernet header.
	HeaderSize = 14
	// MinFrameSize is the length of the smallest frame, without its checksum.
	MinFrameSize = 60
	// TypeOffset is the position of the EtherType in a frame.
	TypeOffset = 12
)

// Token makes a frame recognizable: only nodes that were asked to listen know it.
type Token [16]byte

// NewToken returns a random token.
func NewToken() (t Token) {
	_, _ = rand.Read(t[:]) // never fails
	return t
}

// Frame returns a broadcast frame with the token.
func (t Token) Frame(from net.HardwareAddr) []byte {
	f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, from, binary.BigEndian.AppendUint16(nil, TestType), t[:])
	return append(f, make([]byte, MinFrameSize-len(f))...)
}

// Announce tells the switches of a segment that a VM is reached through this interface. It sends the RARP request that QEMU sends at the
// end of a migration.
func Announce(name string, vm fsm.MAC) error {
	return Send(name, func(net.HardwareAddr) []byte {
		f := slices.Concat([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, vm[:], []byte{unix.ETH_P_RARP >> 8, unix.ETH_P_RARP & 0xff},
			[]byte{0, 1, 8, 0, 6, 4, 0, 3}, // Ethernet, IPv4, reverse request
			vm[:], make([]byte, 4), vm[:], make([]byte, 4))
		return append(f, make([]byte, MinFrameSize-len(f))...)
	})
}

// FrameFrom returns a frame that an interface with this hardware address sends.
type FrameFrom = func(from net.HardwareAddr) []byte

// Send sends frames from an interface.
func Send(name string, frames ...FrameFrom) error {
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

// WithTag returns a frame with the tag of a VLAN (IEEE 802.1Q).
func WithTag(frame []byte, vlan uint16) []byte {
	tag := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_8021Q), vlan)
	return slices.Concat(frame[:TypeOffset], tag, frame[TypeOffset:])
}

// BigEndian converts a number to network byte order, like htons.
func BigEndian(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}
