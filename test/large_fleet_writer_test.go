package test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/loop"
)

// fleetWriter adds blocks and quotas through all running nodes in turn. A write that fails may or may not take effect, so only the
// acknowledged ones are recorded.
type fleetWriter struct {
	lab          *lab
	stop         func()       // returns after the last write
	rounds       atomic.Int64 // in which both the block and the quota were acknowledged
	acknowledged []string     // prefixes of blocks and ids of quotas; read it only after stop
}

func (l *lab) startWriter(t *testing.T) *fleetWriter {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &fleetWriter{lab: l, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(w.stop)
	running.Go(func() {
		for i := 0; loop.Sleep(ctx, 500*time.Millisecond); i++ {
			if err := w.write(ctx, i); err != nil && ctx.Err() == nil {
				t.Logf("%s not acknowledged: %v", time.Now().Format(time.TimeOnly), err)
			}
		}
	})
	return w
}

func (w *fleetWriter) write(ctx context.Context, round int) error {
	nodes := w.lab.but()
	node := nodes[round%len(nodes)]
	prefix, quota := fmt.Sprintf("2001:db8:%x::/48", round+1), fmt.Sprint("account:customer-", round)
	block := client.BlockRequest{Target: client.Target{Prefix: prefix}, Reason: "abuse"}
	if err := w.lab.Call(ctx, node, http.MethodPost, "/v1/blocks", block, nil); err != nil {
		return err
	}
	w.acknowledged = append(w.acknowledged, prefix)
	if err := w.lab.Call(ctx, node, http.MethodPut, "/v1/quotas/"+quota, map[string]int64{"bytes": 1e12}, nil); err != nil {
		return err
	}
	w.acknowledged = append(w.acknowledged, quota)
	w.rounds.Add(1)
	return nil
}

func (w *fleetWriter) awaitProgress(t *testing.T) {
	t.Helper()
	before := w.rounds.Load()
	wait.Until(t, "the fleet acknowledges writes", func() bool { return w.rounds.Load() > before })
}

// checkStored checks that every node has every acknowledged write.
func (w *fleetWriter) checkStored(t *testing.T) {
	t.Helper()
	t.Logf("%d writes were acknowledged", len(w.acknowledged))
	for node, api := range w.lab.Clients {
		stored := map[string]bool{}
		for b, err := range api.Blocks(t.Context(), client.BlockFilter{State: "active"}) {
			if err != nil {
				t.Fatal(err)
			}
			stored[b.Target.Prefix] = true
		}
		var quotas struct{ Items []struct{ ID string } }
		if err := api.Get(t.Context(), "/v1/quotas", nil, &quotas); err != nil {
			t.Fatal(err)
		}
		for _, q := range quotas.Items {
			stored[q.ID] = true
		}
		if lost := slices.DeleteFunc(slices.Clone(w.acknowledged), func(id string) bool { return stored[id] }); len(lost) > 0 {
			t.Errorf("%s has lost %v", node, lost)
		}
	}
}
