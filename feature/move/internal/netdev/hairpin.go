package netdev

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
)

// forwardPause is the time between two test packets.
const forwardPause = 10 * time.Millisecond

// Forwards reports whether a bridge forwards IPv4 and IPv6 packets. To test this, it attaches a veth pair to the bridge. It does not remove
// the pair: Surplus returns it later. limit is how long the new port may take to forward its first frame.
func (k Kernel) Forwards(ctx context.Context, l *state.StoredLink, bridge string, limit time.Duration) (got Passed, err error) {
	port, tester := state.TestPortPrefix+l.ID(), state.TesterPrefix+l.ID()
	if err := k.Make(Device{Name: tester, Number: l.Number, peer: port}); err != nil {
		return got, err
	}
	if err := k.Make(Device{Name: port, Number: l.Number, peer: tester, Master: bridge}); err != nil {
		return got, err
	}
	link, err := k.LinkByName(port)
	if err == nil {
		err = k.LinkSetHairpin(link, true)
	}
	if err != nil {
		return got, fmt.Errorf("test port %s: %w", port, err)
	}
	socket, err := ether.ListenOn(tester)
	if err != nil {
		return got, err
	}
	defer func() { err = errors.Join(err, socket.Close()) }()
	host, frames := state.HardwareAddr(l.Number, state.MACTestHost), testPackets(l)
	const rounds = 3 // in which other frames pass, before a missing packet counts as dropped
	for left, end := rounds, time.Now().Add(limit); left > 0 && got != (Passed{true, true}) && time.Now().Before(end); {
		if err := cmp.Or(ctx.Err(), ether.Send(tester, frames...)); err != nil {
			return got, err
		}
		forwards := false
		err := socket.Read(time.Now().Add(forwardPause), func(_ ether.Ingress, frame []byte) bool {
			if slices.Equal(frame[:len(host)], host) {
				kind := binary.BigEndian.Uint16(frame[ether.TypeOffset:])
				forwards, got.IPv4, got.IPv6 = true, got.IPv4 || kind == unix.ETH_P_IP, got.IPv6 || kind == unix.ETH_P_IPV6
			}
			return got == Passed{true, true}
		})
		if err != nil {
			return got, err
		}
		if forwards {
			left--
		}
	}
	return got, nil
}

// testPackets returns one frame that is not IP, and UDP packets. These go to addresses that are reserved for documentation, and also to the
// VM's own addresses, because a firewall may accept only packets to the VM. All frames have the same MAC address as source and destination.
// The bridge learns it at the test port, so it sends them nowhere else.
func testPackets(l *state.StoredLink) (frames []ether.FrameFrom) {
	host := state.HardwareAddr(l.Number, state.MACTestHost)
	add := func(kind uint16, payload []byte) {
		frame := slices.Concat(host, host, binary.BigEndian.AppendUint16(nil, kind), payload, make([]byte, ether.MinFrameSize))
		frames = append(frames, func(net.HardwareAddr) []byte { return frame })
	}
	add(ether.TestType, nil)
	from4, from6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, to := range append([]netip.Addr{from4.Next(), from6.Next()}, l.Addresses...) {
		if to.Is4() {
			add(unix.ETH_P_IP, discardPacket(from4, to))
		} else {
			add(unix.ETH_P_IPV6, discardPacket(from6, to))
		}
	}
	return frames
}

// discardPacket returns an IP packet with an empty UDP datagram for the discard port.
func discardPacket(from, to netip.Addr) []byte {
	const discard, length, hops = 9, 8, 64
	addresses := slices.Concat(from.AsSlice(), to.AsSlice())
	udp := []byte{0, discard, 0, discard, 0, length, 0, 0}
	binary.BigEndian.PutUint16(udp[6:], checksum(slices.Concat(addresses, []byte{0, unix.IPPROTO_UDP, 0, length}, udp)))
	if from.Is6() {
		return slices.Concat([]byte{0x60, 0, 0, 0, 0, length, unix.IPPROTO_UDP, hops}, addresses, udp)
	}
	head := slices.Concat([]byte{0x45, 0, 0, 20 + length, 0, 0, 0, 0, hops, unix.IPPROTO_UDP, 0, 0}, addresses)
	binary.BigEndian.PutUint16(head[10:], checksum(head))
	return append(head, udp...)
}

// checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(pair))
	}
	sum = sum&0xffff + sum>>16 // the carry can cause another one
	return ^uint16(sum + sum>>16)
}

// Passed says what a bridge has forwarded.
type Passed struct{ IPv4, IPv6 bool }
