package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// ask sends a question to a node and returns the answer. It returns an error if the node does not know the question, because it makes no
// links.
func ask[Q, A any](ctx context.Context, m *mover, node string, of fsm.Question[Q, A], q Q) (*A, error) {
	report, err := m.node.Ask(ctx, node, of.Ask(q))
	if err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", node, err)
	}
	a := of.Answer(&report)
	if a == nil {
		return nil, fmt.Errorf("%s %w", node, protocol.ErrUnknownQuestion)
	}
	return a, nil
}

// outOfTime reports whether ctx has ended or is about to. A node that is asked gets less time than the caller has, so a question can fail
// for lack of time while ctx.Err is still nil.
func (m *mover) outOfTime(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && time.Until(deadline) < protocol.HearTime+m.node.Distance.RoundTrip()
}

// rounds is the number of attempts to receive a test frame. If all of them fail, the frame counts as lost.
const rounds = 3

// frameFilter reports whether a test frame counts that arrived at this node.
type frameFilter func(existing topology.Interfaces, at ether.Ingress) bool

// hears reports whether this node receives what another node broadcasts at its place.
func (m *mover) hears(ctx context.Context, attempts int, home state.Home, on frameFilter) (bool, error) {
	l, err := topology.New(m.node.Links.All()).Listen()
	if err != nil {
		return false, err
	}
	defer func() { _ = l.Close() }()
	if heard, err := within(attempts, func() (bool, error) { return m.hearOnce(ctx, l, home, on) }); heard || err != nil {
		return heard, err
	}
	return false, ctx.Err()
}

func (m *mover) hearOnce(ctx context.Context, l *ether.Listener, home state.Home, on frameFilter) (bool, error) {
	t := ether.NewToken()
	answer, err := ask(ctx, m, home.Node, protocol.AskSend, protocol.SendQuestion{Bridge: home.Bridge, Token: t})
	if err != nil {
		return false, err
	}
	if answer.Why != "" {
		return false, errors.New(answer.Why)
	}
	place, err := m.await(l, t, on)
	return place != "", err
}

// await waits for protocol.HearTime at most for a test frame that counts. It returns the place that the frame has entered, "" if there was
// none.
func (m *mover) await(l *ether.Listener, t ether.Token, on frameFilter) (place string, err error) {
	var failed error
	_, err = l.Hear(time.Now().Add(protocol.HearTime), t, func(at ether.Ingress) bool {
		var existing topology.Interfaces
		if existing, failed = m.lookAtVLANs(); failed == nil && on(existing, at) {
			place = cmp.Or(existing.Entered(at), existing.Indexed[at.Index].Name)
		}
		return place != "" || failed != nil
	})
	return place, errors.Join(err, failed)
}

// ownPlaces counts frames that enter a place of this node's own network.
func ownPlaces(existing topology.Interfaces, at ether.Ingress) bool {
	return existing.HasPlace(existing.Entered(at))
}

// endOf counts frames that arrive at this node's end of a link.
func endOf(number uint32) frameFilter {
	return func(existing topology.Interfaces, at ether.Ingress) bool {
		return state.NumberOf(existing.Indexed[at.Index].Name) == number
	}
}

// arrives calls send to send a test frame, and reports whether another node receives it.
func (m *mover) arrives(ctx context.Context, node string, q protocol.HearQuestion, send func() error) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan error, 1)
	go func() { // repeat the frame until the answer comes, because it is not known when the other node begins to listen
		defer supervise.Recover(ctx)
		err := send()
		for err == nil && loop.Sleep(ctx, protocol.HearTime/20) {
			err = send()
		}
		failed <- err
	}()
	answer, err := ask(ctx, m, node, protocol.AskHear, q)
	cancel()
	if err = cmp.Or(err, <-failed); err != nil {
		return false, err
	}
	return answer.Bridge != "", nil
}

// within calls hear up to attempts times. It stops when hear reports a frame or returns an error.
func within(attempts int, hear func() (bool, error)) (bool, error) {
	for range attempts {
		if heard, err := hear(); heard || err != nil {
			return heard, err
		}
	}
	return false, nil
}
