package move

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// unusedTable is the table of a node that is no end of a link.
type unusedTable struct{ feature.Table }

func (unusedTable) Apply(context.Context, ...table.Table) error { return nil }
func (unusedTable) Check(context.Context) error                 { return nil }

func TestTheLoopSleepsUntilItHasWork(t *testing.T) {
	ns := nstest.New(t)
	for name, c := range map[string]struct {
		change func(*mover, *apitest.Fleet)
		within time.Duration // in which the next round is due
	}{
		"nothing":            {func(*mover, *apitest.Fleet) {}, reconcile.Idle},
		"a VM":               {func(_ *mover, f *apitest.Fleet) { f.RunVM("web", "web", "n1") }, portsLifetime},
		"an old state":       {func(m *mover, _ *apitest.Fleet) { m.node.CaughtUp = nil }, checkInterval},
		"an announced guest": {func(m *mover, _ *apitest.Fleet) { m.setOutcome("web", outcome{at: time.Now()}) }, checkInterval},
		"a link":             {func(_ *mover, f *apitest.Fleet) { f.Apply(new(linktest.LinkTo(7, "b", 1)).Put()) }, checkInterval},
	} {
		f := apitest.New(t, "n1")
		m := newMover(featuretest.Node(f, feature.Node{
			Links:  links.New(slog.New(slog.DiscardHandler)),
			Tables: feature.Tables{New: func(string) feature.Table { return unusedTable{} }},
		}), &Config{})
		c.change(m, f)
		var next time.Duration
		err := ns.Do(func() (err error) { next, err = m.round(t.Context()); return err })
		if err != nil || next > c.within || next == reconcile.Idle && c.within != reconcile.Idle {
			t.Errorf("%s: next round in %v, error %v; want one within %v", name, next, err, c.within)
		}
	}
}
