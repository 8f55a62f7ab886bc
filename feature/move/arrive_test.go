package move

import (
	"context"
	"log/slog"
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

// A VM that comes back to its home segment needs no link, even if its home node can't be asked.
func TestNoLinkAtHome(t *testing.T) {
	l := linktest.LinkTo(7, "b", 1)
	l.Spares = []state.Home{{End: state.End{Node: "c"}, Bridge: "br0"}}
	for _, node := range []string{"a", "c"} {
		m := &mover{node: feature.Node{ID: node}}
		if err := m.join(t.Context(), &l, feature.Guest{ID: "web"}, &outcome{}); err != nil || l.Number != 7 || l.Away.Node != "b" {
			t.Errorf("%s: %v, link %+v", node, err, l)
		}
	}
}

// A node that is only busy must get the time that the migration can wait, but a silent one must leave time to ask the others.
func TestAnArrivalWaitsForBusyNodes(t *testing.T) {
	const hookTime, silent = time.Hour, 2 * time.Hour
	ns := nstest.New(t)
	for name, c := range map[string]struct {
		spares []string
		delays map[string]time.Duration // of the nodes' answers
		home   string                   // "" if the guest is refused
	}{
		"a busy home node":               {nil, map[string]time.Duration{"a": hookTime / 2}, "a"},
		"a busy home node with a spare":  {[]string{"c"}, map[string]time.Duration{"a": time.Minute}, "a"},
		"a busy home node, a dead spare": {[]string{"c"}, map[string]time.Duration{"a": hookTime / 2, "c": silent}, "a"},
		"a dead home node, a busy spare": {[]string{"c"}, map[string]time.Duration{"a": silent, "c": time.Minute}, "c"},
		"only the second spare lives":    {[]string{"c", "d"}, map[string]time.Duration{"a": silent, "c": silent}, "d"},
		"all are dead":                   {[]string{"c"}, map[string]time.Duration{"a": silent, "c": silent}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), hookTime)
			defer cancel()
			topic, answer := protocol.AskSend.By(func(context.Context, protocol.SendQuestion) *protocol.SendAnswer { return &protocol.SendAnswer{} })
			ask := func(limited context.Context, node string, q fsm.Query) (fsm.Report, error) { // compares the delay instead of sleeping
				deadline, _ := limited.Deadline()
				if c.delays[node] < time.Until(deadline) && ctx.Err() == nil {
					return featuretest.Answer(limited, map[string]fsm.Answerer{topic: answer}, q), nil
				}
				if end, _ := ctx.Deadline(); end.Equal(deadline) {
					cancel() // this question has used up the hook's time
				}
				return fsm.Report{}, context.DeadlineExceeded
			}
			m := &mover{node: featuretest.Node(apitest.New(t, "b"), feature.Node{Ask: ask, Links: links.New(slog.New(slog.DiscardHandler))})}
			l := linktest.LinkTo(7, "elsewhere", 1)
			for _, node := range c.spares {
				l.Spares = append(l.Spares, state.Home{End: state.End{Node: node}, Bridge: "br0"})
			}
			err := ns.Do(func() error { _, err := m.inSegmentOf(ctx, &l, ""); return err })
			if refused := err != nil; refused != (c.home == "") || !refused && l.Home.Node != c.home {
				t.Errorf("home node %s, error %v; want %q", l.Home.Node, err, c.home)
			}
		})
	}
}
