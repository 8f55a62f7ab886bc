package agent

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestALeadersLoopWaitsUntilTheLogIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := apitest.NewUpgraded(t, fsm.Floor-1)
		var ran atomic.Bool
		go func() {
			_ = afterRaise(fleet.View, func(context.Context) error { ran.Store(true); return nil })(t.Context())
		}()
		time.Sleep(time.Minute)
		if ran.Load() {
			t.Fatal("it ran below the floor")
		}
		fleet.Apply(fsm.FinishUpgrade{Format: fsm.Floor})
		time.Sleep(time.Second)
		if !ran.Load() {
			t.Error("it did not run after the raise")
		}
	})
}
