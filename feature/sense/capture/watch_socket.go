package capture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/afpacket"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// socket captures the packets of a VM at one point.
type socket struct {
	ring   *ring
	point  Point
	filter func(oneOf int) []bpf.Instruction
	// accepts checks what the filter can't. It is nil if there is nothing to check.
	accepts func(frame []byte, p *Packet) bool

	samples []Sample
	lost    uint64
	drops   uint32 // the kernel's count when it was last read
	removed bool
}

// openAtGuest opens a socket on a VM's interface.
func openAtGuest(on netlink.Link, i Interface, point Point) (_ *socket, err error) {
	fromGuest := point == Sent
	choice := among(singles(i.Addresses), fromGuest)
	if !fromGuest && i.MAC != [6]byte{} && !isBare(on) { // a bridge floods frames for other VMs to this port too
		choice = append(choice, anyOf([][]bpf.Instruction{goesTo(i.MAC)})...)
	}
	s := &socket{point: point, filter: func(oneOf int) []bpf.Instruction {
		return slices.Concat(choice, sample(fromGuest == isMacvtap(on), oneOf))
	}}
	s.ring, err = open(on, s.filter(1))
	return s, err
}

// openAtEntry opens one socket for all interfaces, which sees the packets for a VM wherever they enter the node.
func openAtEntry(links []netlink.Link, g Guest) (*socket, error) {
	bare, entries, nodeMACs := map[int]bool{}, map[int]bool{}, map[[6]byte]bool{}
	for _, l := range links {
		a := l.Attrs()
		bare[a.Index], entries[a.Index] = isBare(l), isEntry(l)
		if len(a.HardwareAddr) == 6 && !isMacvtap(l) { // a macvtap has the address of its VM
			nodeMACs[[6]byte(a.HardwareAddr)] = true
		}
	}
	var tests [][]bpf.Instruction
	for _, mac := range g.MACs {
		tests = append(tests, goesTo(mac))
	}
	for _, a := range g.Addresses {
		tests = append(tests, has(a, false))
	}
	choice := anyOf(tests)
	s := &socket{point: Arrived, filter: func(oneOf int) []bpf.Instruction { return slices.Concat(choice, sample(false, oneOf)) }}
	s.accepts = func(frame []byte, p *Packet) bool {
		index, to := p.info.InterfaceIndex, [6]byte(frame)
		switch {
		case !entries[index]:
			return false
		case bare[index] || nodeMACs[to]:
			return slices.ContainsFunc(g.Addresses, func(a netip.Prefix) bool { return a.Contains(p.Destination) })
		}
		return slices.Contains(g.MACs, to) // a switched frame may be for another customer's machine with the same private address
	}
	var err error
	if s.ring, err = newRing("", bare, s.filter(1)); err != nil {
		return nil, fmt.Errorf("look at the packets of all interfaces: %w", err)
	}
	// This saves the kernel a copy of each packet that the node sends. It fails before Linux 4.20; the filter drops those packets anyway.
	_ = unix.SetsockoptInt(s.ring.descriptor(), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)
	return s, nil
}

// descriptor returns the file descriptor of the socket, for which afpacket has no method.
func (r *ring) descriptor() int {
	return int(reflect.ValueOf(r.TPacket).Elem().FieldByName("fd").Int())
}

// isEntry reports whether the packets that an interface receives are new to the node. Other interfaces receive them a second time.
func isEntry(l netlink.Link) bool {
	switch l.Type() {
	case "bridge", "bond", "team", "vlan", "macvlan", "macvtap", "ipvlan", "ipvtap", "vrf", "openvswitch", "ifb":
		return false
	case "veth":
		return l.Attrs().NetNsID >= 0 // its peer is in another namespace
	}
	return l.Attrs().RawFlags&unix.IFF_LOOPBACK == 0
}

// read keeps the packets from the start of the pace until ctx ends. ended returns the time of that end.
func (s *socket) read(ctx context.Context, p *pace, ended func() time.Time) error {
	begin := p.windowStart
	defer func() { s.lost += s.newDrops() * uint64(p.oneOf()) }()
	for {
		ending := ctx.Err() != nil // checked first, so that a timeout afterwards proves that the ring is empty
		frame, info, err := s.ring.next()
		at := info.Timestamp
		switch {
		case errors.Is(err, afpacket.ErrTimeout):
			if ending {
				return nil
			}
			at = time.Now()
		case errors.Is(err, afpacket.ErrPoll):
			s.removed = true
			return nil
		case err != nil:
			return fmt.Errorf("read packets: %w", err)
		case at.After(p.end), ctx.Err() != nil && at.After(ended()):
			return nil
		case at.Before(begin) && ending && time.Since(ended()) > time.Second: // the clock was set back
			return nil
		case at.Before(begin):
			continue
		default:
			s.take(frame, info, p)
		}
		if p.due(at) {
			if err := s.adjust(p, at); err != nil {
				return err
			}
		}
	}
}

// take keeps the headers of a packet if it is the VM's.
func (s *socket) take(frame []byte, info gopacket.CaptureInfo, p *pace) {
	oneOf := p.oneOfAt(info.Timestamp)
	packet := Packet{info: info, Headers: readHeaders(frame)}
	if !packet.Source.IsValid() || s.accepts != nil && !s.accepts(frame, &packet) {
		p.count(oneOf, ignoredCost)
		return
	}
	p.count(oneOf, 1)
	// The ring still has packets from before the rate was lowered. They are sampled here instead.
	weight := max(oneOf, p.oneOf())
	if rand.IntN(weight) >= oneOf {
		return
	}
	transport, end := readTransport(frame, &packet.Headers)
	switch {
	case transport.isNeighbourDiscovery():
	case len(s.samples) >= 2*budget:
		s.lost += uint64(weight)
	default:
		packet.data = slices.Clone(frame[:min(end, SnapLength)])
		packet.info.CaptureLength, packet.info.AncillaryData = len(packet.data), nil
		s.samples = append(s.samples, Sample{Packet: packet, Transport: transport, Point: s.point, Weight: weight})
	}
}

// adjust sets the kernel's sampling rate for the next window.
func (s *socket) adjust(p *pace, at time.Time) error {
	lost := s.newDrops() * uint64(p.oneOf())
	s.lost += lost
	oneOf := p.measure(at, lost)
	if oneOf == p.oneOf() {
		return nil
	}
	if err := s.ring.setFilter(s.filter(oneOf)); err != nil {
		return err
	}
	p.set(time.Now(), oneOf)
	return nil
}

// newDrops returns how many packets the kernel has dropped since the last call because the ring was full.
func (s *socket) newDrops() uint64 {
	_, stats, err := s.ring.SocketStats()
	if err != nil { // only if the socket is closed
		return 0
	}
	before := s.drops
	s.drops = uint32(stats.Drops())
	return uint64(s.drops - before)
}
