package move

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

func TestALinkIsStoredSoonAfterALeaderFellSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, keys := time.Now(), map[string]bool{}
		m := &mover{node: feature.Node{ID: "b", Propose: func(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
			keys[cmd.Key] = true
			if time.Since(began) < 1500*time.Millisecond { // until then, the silent node still counts as the leader
				<-ctx.Done()
				return fsm.Result{}, fsm.ErrUnknown
			}
			return fsm.Result{}, nil
		}}}
		l := linkTo(7, "b", 1)
		if err := m.put(t.Context(), &l, 0); err != nil || time.Since(began) > 2*time.Second || len(keys) != 1 {
			t.Errorf("after %v, with %d keys: %v", time.Since(began), len(keys), err)
		}
	})
}
