package harms

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/harm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestHarmIsAProblemUntilItIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		s := &service{node: new(featuretest.Node(f, feature.Node{}))}
		lead := func() context.CancelFunc {
			ctx, cancel := context.WithCancel(t.Context())
			go func() { _ = s.lead(ctx) }()
			return cancel
		}
		expect := func(after time.Duration, records int, want string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			got := s.problem(time.Now())
			if n := harm.Records.Count(f.View()); n != records || !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Fatalf("%d records and the problem %q, want %d and %q", n, got, records, want)
			}
		}
		ann := fsm.Target{Account: "ann"}
		b := f.Apply(fsm.AddBlock{Target: ann}).Block
		resign := lead()
		expect(time.Minute, 0, "")
		f.Apply(fsm.Batch{Ops: harm.Ops(f.View(), harm.Harm{Target: ann, Block: b.ID, Text: "has paid", Command: "palisade unblock b1"})})
		expect(time.Minute, 1, "account ann has paid (to fix: palisade unblock b1)")
		resign()
		expect(time.Minute, 1, "")
		defer lead()()
		expect(time.Minute, 1, "account ann")
		f.Apply(fsm.LiftBlock{ID: b.ID})
		expect(time.Minute, 0, "")

		ends := func(text string, hours int) harm.Harm {
			return harm.Harm{Text: text, Until: time.Now().Add(time.Duration(hours) * time.Hour)}
		}
		f.Apply(fsm.Batch{Ops: harm.Ops(f.View(), ends("a", 1), ends("b", 2), ends("c", 3), ends("d", 4))})
		f.Apply(harm.Records.Put("h1", harm.Stored{Dismissed: true}, nil))
		expect(time.Minute, 5, "; and 1 more")
		for left := 4; left > 1; left-- {
			expect(time.Hour, left, "d")
		}
		expect(time.Hour, 1, "")
		expect(keepDismissed, 0, "")
	})
}
