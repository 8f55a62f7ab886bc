package move

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// withTimeLeft is a context whose deadline is always the same time ahead, however slowly the test runs.
type withTimeLeft struct {
	context.Context
	left time.Duration
}

func (c *withTimeLeft) Deadline() (time.Time, bool) { return time.Now().Add(c.left), true }

var errNoAnswer = errors.New("the call has failed")

func TestAFailureAtTheDeadlineDoesNotHideWhyALinkFails(t *testing.T) {
	ns := nstest.New(t)
	for name, c := range map[string]struct {
		answers int           // before the home node fails
		left    time.Duration // when it fails
		want    string
	}{
		"at the deadline":         {1, time.Millisecond, "no packet from UDP port"},
		"with time left":          {1, time.Hour, errNoAnswer.Error()},
		"without an earlier test": {0, time.Millisecond, errNoAnswer.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			parent, cancel := context.WithCancel(t.Context())
			defer cancel()
			ctx := &withTimeLeft{parent, time.Hour}
			topic, answer := protocol.AskSend.By(func(context.Context, protocol.SendQuestion) *protocol.SendAnswer { return &protocol.SendAnswer{} })
			asked := 0
			ask := func(call context.Context, _ string, q fsm.Query) (fsm.Report, error) {
				switch asked++; {
				case asked <= c.answers:
					return featuretest.Answer(call, map[string]fsm.Answerer{topic: answer}, q), nil
				case asked == c.answers+1:
					ctx.left = c.left
					return fsm.Report{}, errNoAnswer
				}
				cancel()
				return fsm.Report{}, context.Canceled
			}
			m := &mover{node: featuretest.Node(apitest.New(t, "b"), feature.Node{Ask: ask, Links: links.New(slog.New(slog.DiscardHandler))})}
			l := linktest.LinkTo(7, "b", 1)
			if err := ns.Do(func() error { return m.testFrames(ctx, &l) }); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

func TestAFailureAtTheDeadlineDoesNotEndAnOutage(t *testing.T) {
	const why = "no packet arrives"
	ns := nstest.New(t)
	for left, want := range map[time.Duration]string{time.Millisecond: why, time.Hour: ""} {
		ask := func(context.Context, string, fsm.Query) (fsm.Report, error) { return fsm.Report{}, errNoAnswer }
		l := linktest.LinkTo(7, "b", 1)
		m := &mover{
			node:   featuretest.Node(apitest.New(t, "b"), feature.Node{Ask: ask}),
			broken: map[state.Home]outage{l.Home: {why: why}},
		}
		var got string
		err := ns.Do(func() error { got = m.testPath(&withTimeLeft{t.Context(), left}, &l, false); return nil })
		if err != nil || got != want {
			t.Errorf("with %v left: %q, %v; want %q", left, got, err, want)
		}
	}
}

func TestTimeRunsOutEarlierAtADistance(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		left      time.Duration // 0 for no deadline
		roundTrip time.Duration
		want      bool
	}{
		"no deadline":             {0, 0, false},
		"a minute":                {time.Minute, 0, false},
		"a millisecond":           {time.Millisecond, 0, true},
		"a minute, at a distance": {time.Minute, time.Minute, true},
	} {
		m := &mover{node: feature.Node{Distance: func() time.Duration { return c.roundTrip }}}
		ctx := t.Context()
		if c.left > 0 {
			ctx = &withTimeLeft{ctx, c.left}
		}
		if got := m.outOfTime(ctx); got != c.want {
			t.Errorf("%s: out of time: %v, want %v", name, got, c.want)
		}
		if !m.outOfTime(ended) {
			t.Errorf("%s: a context that has ended has time left", name)
		}
	}
}
