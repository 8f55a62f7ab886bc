package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

// ask sends a question to a node and returns the answer. It returns an error if the node does not know the question, because its build is
// older or it makes no links.
func ask[Q, A any](ctx context.Context, m *mover, node string, of fsm.Question[Q, A], q Q) (*A, error) {
	report, err := m.node.Ask(ctx, node, of.Ask(q))
	if err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", node, err)
	}
	a := of.Answer(&report)
	if a == nil {
		return nil, fmt.Errorf("%s can't make links: its version is older, or they are switched off there", node)
	}
	return a, nil
}

// rounds is the number of attempts to receive a test frame. If all of them fail, the frame counts as lost.
const rounds = 3

// hears reports whether a bridge here receives what another node broadcasts in its bridge.
func (m *mover) hears(ctx context.Context, attempts int, home Home, on func(index int) bool) (bool, error) {
	l, err := listen()
	if err != nil {
		return false, err
	}
	defer func() { _ = l.Close() }()
	if heard, err := within(attempts, func() (bool, error) { return m.hearOnce(ctx, l, home, on) }); heard || err != nil {
		return heard, err
	}
	return false, ctx.Err()
}

func (m *mover) hearOnce(ctx context.Context, l *listener, home Home, on func(index int) bool) (bool, error) {
	t := newToken()
	answer, err := ask(ctx, m, home.Node, askSend, sendQuestion{Bridge: home.Bridge, Token: t})
	if err != nil {
		return false, err
	}
	if answer.Why != "" {
		return false, errors.New(answer.Why)
	}
	index, err := l.Hear(time.Now().Add(hearTime), t, on)
	return index != 0, err
}

// arrives calls send to send a test frame, and reports whether another node receives it.
func (m *mover) arrives(ctx context.Context, node string, q hearQuestion, send func() error) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failed := make(chan error, 1)
	go func() { // repeat the frame until the answer comes, because it is not known when the other node begins to listen
		err := send()
		for err == nil && loop.Sleep(ctx, hearTime/20) {
			err = send()
		}
		failed <- err
	}()
	answer, err := ask(ctx, m, node, askHear, q)
	cancel()
	err = cmp.Or(err, <-failed)
	return err == nil && answer.Bridge != "", err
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
