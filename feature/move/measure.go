package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/util/loop"
)

// usualMTU is the size of packets that a path is expected to take, unless more is known about it.
const usualMTU = 1500

// room returns the packet sizes of a link whose home is this node. Until they are measured, it assumes a path with usualMTU.
func (m *mover) room(ctx context.Context, l *state.StoredLink, existing topology.Interfaces) linkrules.Room {
	m.mu.Lock()
	r, measured := m.rooms[l.Number]
	m.mu.Unlock()
	if !measured && existing.Named[l.TunnelName()].HasCarrier() {
		m.tasks.Try(ctx, taskMeasure+l.ID(), func(ctx context.Context) error { return m.measure(ctx, l) })
	}
	if !measured {
		return linkrules.Room{Segment: linkrules.SegmentSize(l, usualMTU), Pieces: true}
	}
	return r
}

// limit returns the size of the largest packet that this node may route into a tunnel, 0 if the tunnel's own MTU is the limit. Without a
// limit, the kernel would send larger packets in fragments, even if the path drops fragments.
func (m *mover) limit(tunnel string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, measured := m.rooms[state.NumberOf(tunnel)]
	if !measured || r.Segment == 0 || r.Pieces {
		return 0
	}
	return r.Segment + linkrules.TCPHeaders
}

// measure finds out how the largest packets of a VM pass a link, from the home node to the away node. It notes no result while not even
// small packets pass; room then calls it again.
func (m *mover) measure(ctx context.Context, l *state.StoredLink) error {
	largest := ether.HeaderSize + l.MTU
	intoTunnel := func(frame []byte) error {
		return ether.Send(l.TunnelName(), func(net.HardwareAddr) []byte { return frame })
	}
	if works, err := m.passes(ctx, l, rounds, ether.MinFrameSize, intoTunnel); !works {
		return err
	}
	pathMTU, err := m.kernel.PathMTU(l.Away.Address)
	if err != nil {
		return err
	}
	whole := false
	if linkrules.SegmentSize(l, pathMTU) == 0 {
		pathMTU = usualMTU
		if whole, err = m.passes(ctx, l, rounds, largest, func(frame []byte) error { return sendWhole(l, frame) }); err != nil {
			return err
		}
	}
	r := linkrules.Room{}
	if !whole {
		r.Segment = linkrules.SegmentSize(l, pathMTU)
		r.Pieces, err = m.passes(ctx, l, pathRounds, largest, intoTunnel) // a wrong "no" would stall uploads
	}
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.rooms[l.Number] = r
	m.mu.Unlock()
	loop.Wake(m.wake)
	return nil
}

// passes calls send with a test frame of the given size in bytes, and reports whether the away node of the link receives that frame.
func (m *mover) passes(ctx context.Context, l *state.StoredLink, attempts, size int, send func(frame []byte) error) (bool, error) {
	q := protocol.HearQuestion{Token: ether.NewToken(), Link: l.Number}
	frame := q.Token.Frame(state.HardwareAddr(l.Number, state.MACGuest)) // VXLAN drops what seems to come from its own interface
	copy(frame, state.HardwareAddr(l.Number, state.MACBridge))           // sent to the link's own bridge, because the VM need not see it
	frame = append(frame, make([]byte, size-len(frame))...)
	return within(attempts, func() (bool, error) { return m.arrives(ctx, l.Away.Node, q, func() error { return send(frame) }) })
}

// sendWhole sends a frame through a link, as the kernel does, but in a packet that no router may fragment.
func sendWhole(l *state.StoredLink, frame []byte) error {
	level, option, probe := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE
	if l.Away.Address.Is6() {
		level, option, probe = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE
	}
	conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.Home.Address, 0)),
		net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.Away.Address, l.Port)))
	if err != nil {
		return fmt.Errorf("measure the path of a tunnel: %w", err)
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var serr error
	if err := raw.Control(func(fd uintptr) { serr = unix.SetsockoptInt(int(fd), level, option, probe) }); errors.Join(err, serr) != nil {
		return fmt.Errorf("measure the path of a tunnel: %w", errors.Join(err, serr))
	}
	const valid = 8 // the flag that there is an identifier (RFC 7348)
	head := []byte{valid, 0, 0, 0, byte(l.Number >> 16), byte(l.Number >> 8), byte(l.Number), 0}
	_ = conn.SetWriteDeadline(time.Now().Add(protocol.HearTime))
	_, _ = conn.Write(append(head, frame...)) // errors such as "message too long" are ignored: then nothing arrives
	return nil
}

// allowFragments gives the filter to the tunnels in this node's bridges that need it, and takes it from the others.
func (m *mover) allowFragments(all []state.StoredLink, rooms map[uint32]linkrules.Room, existing topology.Interfaces) (failed error) {
	has := map[int]bool{}
	for _, l := range state.FilterLinks(all, func(l *state.StoredLink) bool { return l.Home.Node == m.node.ID && l.Gateway == nil }) {
		index, r := existing.Named[l.TunnelName()].Index, rooms[l.Number]
		if index == 0 {
			continue
		}
		has[index] = r.Segment > 0 && r.Pieces
		if had, known := m.fragmenting[index]; !known || had != has[index] {
			failed = cmp.Or(failed, m.kernel.AllowFragments(index, has[index])) // verify causes the next attempt
		}
	}
	m.fragmenting = has
	return failed
}
