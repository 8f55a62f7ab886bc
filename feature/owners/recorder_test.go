package owners

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestTheProblemEndsWithTheFailureOrTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		rec := b.recorder("n1")
		var failing atomic.Bool
		rec.node.Propose = func(ctx context.Context, c fsm.Command) (fsm.Result, error) {
			if failing.Load() {
				return fsm.Result{}, fsm.ErrUnavailable
			}
			return b.Propose(ctx, c)
		}
		expect := func(when string, raised bool) {
			t.Helper()
			time.Sleep(2*retryPause + pause/10)
			if problem := rec.Problem(); (problem != "") != raised {
				t.Errorf("%s, the problem is %q", when, problem)
			}
		}
		leading, depose := context.WithCancel(t.Context())
		failing.Store(true)
		go func() { _ = rec.Run(leading) }()
		expect("while writes fail", true)
		failing.Store(false)
		expect("after a successful retry", false)
		failing.Store(true)
		b.sell("web", "alice")
		expect("while writes fail again", true)
		depose()
		expect("after a lost election", false)
	})
}
