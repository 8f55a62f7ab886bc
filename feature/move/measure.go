package move

import (
	"cmp"
	"context"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/util/loop"
)

// usualMTU is the size of packets that a path is expected to take, unless more is known about it.
const usualMTU = 1500

// room returns the packet sizes of a link whose home is this node. Until they are measured, it assumes a path with usualMTU. They are
// measured again when the MTU of the path changes.
func (m *mover) room(ctx context.Context, l *state.StoredLink, existing topology.Interfaces) linkrules.Room {
	m.mu.Lock()
	r, measured := m.rooms[l.Number]
	m.mu.Unlock()
	measured = measured && r.Encrypted == l.Encrypted.Any()
	s, _ := l.SideOf(m.node.ID)
	pathMTU, err := m.kernel.PathMTU(s)
	outdated := !measured || err == nil && pathMTU != r.PathMTU
	if outdated && existing.Named[l.TunnelName()].HasCarrier() {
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
	intoTunnel := func(frame []byte) error { return sendIntoTunnel(l, frame) }
	if works, err := m.passes(ctx, l, rounds, ether.MinFrameSize, intoTunnel); !works {
		return err
	}
	s, _ := l.SideOf(m.node.ID)
	pathMTU, err := m.kernel.PathMTU(s)
	if err != nil {
		return err
	}
	r, whole := linkrules.Room{Encrypted: l.Encrypted.Any(), PathMTU: pathMTU}, false
	if linkrules.SegmentSize(l, pathMTU) == 0 {
		pathMTU = usualMTU
		size := largest
		if l.Encrypted.Any() {
			size += state.WireGuardOverhead(l.Away.Address)
		}
		if whole, err = m.passes(ctx, l, rounds, size, func(frame []byte) error { return sendWhole(l, frame) }); err != nil {
			return err
		}
	}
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

// passes calls send with a test frame of the given size in bytes, and reports whether the far end of the link receives that frame.
func (m *mover) passes(ctx context.Context, l *state.StoredLink, attempts, size int, send func(frame []byte) error) (bool, error) {
	q, frame := m.frameToFarEnd(l)
	s, _ := l.SideOf(m.node.ID)
	frame = padded(frame, size)
	return within(attempts, func() (bool, error) { return m.arrives(ctx, s.Far.Node, q, func() error { return send(frame) }) })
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
