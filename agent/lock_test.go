package agent

import (
	"context"
	"testing"

	"github.com/palisade/palisade/internal/linux/datadir"
)

func TestTheHookWaitsWhileTheAgentStops(t *testing.T) {
	w := &wiring{Agent: &Agent{cfg: Config{DataDir: t.TempDir()}}}
	ended, end := context.WithCancelCause(t.Context())
	end(nil)
	isLocked := func() bool {
		unlock, err := datadir.LockRules(ended, w.cfg.DataDir)
		if err == nil {
			unlock()
		}
		return err != nil
	}
	w.lockRulesAtStop()
	w.plan.add(stageAPI, "api", func(ctx context.Context) error {
		if <-ctx.Done(); !isLocked() {
			t.Error("the socket closes before the rules are locked")
		}
		return nil
	})
	if err := w.plan.run(ended, end); err != nil || !isLocked() {
		t.Errorf("the lock is free before the tables are closed: %v", err)
	}
	if w.plan.close(); isLocked() {
		t.Error("the lock outlives the agent")
	}
}
