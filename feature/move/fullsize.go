package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/util/loop"
)

// A link that carries small frames may still drop large ones. Then ping works and connections open, but every transfer stalls.

// fullSize returns the size of the largest packet that this node's end of a link must carry. The kernel answers larger ones with "too
// big". It has no such answer below linkrules.MinMTU for IPv6, so packets of that size must pass on any path.
func (m *mover) fullSize(l *state.StoredLink) (int, error) {
	loop.Wake(m.wake) // a router may have answered the last frame with "too big"; reconcile then lowers the route into WireGuard
	s, _ := l.SideOf(m.node.ID)
	mtu, err := m.kernel.VXLANMTU(s)
	return min(l.MTU, max(mtu-linkrules.VXLANOverhead(s.Far.Address), linkrules.MinMTU)), err
}

// testFullSize sends frames of the full size through a link to this node, in both directions. A lossError says in which one they do
// not arrive, and whether small frames are lost, too.
func (m *mover) testFullSize(ctx context.Context, l *state.StoredLink, attempts int) error {
	var size int
	intoTunnel := func(frame []byte) error { return sendIntoTunnel(l, frame) }
	heard, err := within(attempts, func() (_ bool, err error) {
		if size, err = m.fullSize(l); err != nil {
			return false, err
		}
		return m.passes(ctx, l, 1, ether.HeaderSize+size, intoTunnel)
	})
	if err != nil {
		return err
	}
	if !heard {
		return cmp.Or(m.testSmall(ctx, l, false), dropsFullSize(l, size, l.Away, l.Home.End))
	}
	size, heard, err = m.hearsFullSize(ctx, l, attempts)
	switch {
	case heard, errors.Is(err, protocol.ErrUnknownQuestion):
		return nil
	case err != nil:
		return err
	}
	return cmp.Or(m.testSmall(ctx, l, true), dropsFullSize(l, size, l.Home.End, l.Away))
}

// hearsFullSize reports whether the frames arrive that the home node of a link sends for protocol.AskFullSize, and their size.
func (m *mover) hearsFullSize(ctx context.Context, l *state.StoredLink, attempts int) (size int, heard bool, err error) {
	socket, err := ether.Listen(ether.TestType, false)
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = socket.Close() }()
	q := protocol.FullSizeQuestion{Link: l.Number, Token: ether.NewToken()}
	heard, err = within(attempts, func() (bool, error) {
		answer, err := ask(ctx, m, l.Home.Node, protocol.AskFullSize, q)
		if err != nil {
			return false, err
		}
		if answer.Why != "" {
			return false, errors.New(answer.Why)
		}
		size = answer.Size
		place, err := m.await(socket, q.Token, endOf(l.Number))
		return place != "", err
	})
	return size, heard, err
}

// sendFullSize answers protocol.AskFullSize.
func (m *mover) sendFullSize(_ context.Context, q protocol.FullSizeQuestion) *protocol.FullSizeAnswer {
	found := state.FilterLinks(m.links(m.node.View()), func(l *state.StoredLink) bool { return l.Number == q.Link })
	if len(found) == 0 || found[0].Home.Node != m.node.ID {
		return &protocol.FullSizeAnswer{Why: fmt.Sprintf("%s is not the home node of tunnel %d", m.node.ID, q.Link)}
	}
	l := &found[0]
	size, err := m.fullSize(l)
	if err == nil {
		err = sendIntoTunnel(l, padded(m.testFrame(l, q.Token), ether.HeaderSize+size))
	}
	if err != nil {
		return &protocol.FullSizeAnswer{Why: err.Error()}
	}
	return &protocol.FullSizeAnswer{Size: size}
}

func dropsFullSize(l *state.StoredLink, size int, from, to state.End) error {
	const text = "packets of %d bytes from %s do not arrive at %s, although small ones do: " +
		"give the path from %v to %v an MTU of %d, or set its real MTU in the route on %[2]s"
	return lossError(fmt.Sprintf(text, size, from.Node, to.Node, from.Address, to.Address, size+linkrules.Overhead(l)))
}
