package guests

import (
	"context"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/enforcing/kerneltest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// bench has a state, and an enforcer that follows it with a kernel in memory.
type bench struct {
	t        *testing.T
	state    *fsmtest.State
	store    *fsm.Store
	apply    func(fsm.Op) fsm.Result // commits an op
	kernel   *kerneltest.Kernel
	enforcer *enforcing.Enforcer
	caughtUp chan struct{}
}

// newBench returns a bench whose enforcer does not run yet. change may change its options.
func newBench(t *testing.T, change ...func(*enforcing.Options)) *bench {
	t.Helper()
	state := fsmtest.New(t)
	b := &bench{t: t, state: state, store: state.Store, apply: state.Apply, kernel: kerneltest.New(0), caughtUp: make(chan struct{})}
	o := enforcing.Options{
		Node: "n1", Store: b.store, CaughtUp: b.caughtUp, Kernel: b.kernel, Registry: prometheus.NewRegistry(),
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range change {
		f(&o)
	}
	b.enforcer = enforcing.New(o)
	b.enforcer.Begin()
	return b
}

func (b *bench) run() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- b.enforcer.Run(ctx) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Errorf("Run: %v", err)
		}
	})
}

func (b *bench) eventually(what string, cond func() bool) {
	b.t.Helper()
	wait.Until(b.t, what, cond)
}
