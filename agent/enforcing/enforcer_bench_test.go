package enforcing

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/enforcing/kerneltest"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

type bench struct {
	t        *testing.T
	store    *fsm.Store
	kernel   *kerneltest.Kernel
	enforcer *Enforcer
	caughtUp chan struct{}
	index    uint64
}

// newBench returns an enforcer that does not run yet, and its kernel, which blocks the prefixes and enforces kernelIndex.
func newBench(t *testing.T, kernelIndex uint64, present ...string) *bench {
	t.Helper()
	b := &bench{t: t, store: fsm.NewStore(), kernel: kerneltest.New(kernelIndex, present...), caughtUp: make(chan struct{})}
	b.enforcer = New(b.options())
	b.enforcer.Begin()
	return b
}

func (b *bench) options() Options {
	present := nft.Contents{Index: b.kernel.Index, Elements: maps.Clone(b.kernel.Elements), Intact: true}
	return Options{
		Node: "n1", Store: b.store, CaughtUp: b.caughtUp, Kernel: b.kernel, Adopted: present, Registry: prometheus.NewRegistry(),
		Logger: slog.New(slog.DiscardHandler),
	}
}

func (b *bench) run() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	b.enforcer.adopted = b.options().Adopted // tests may have changed what the kernel contains
	go func() { done <- b.enforcer.Run(ctx) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Errorf("Run: %v", err)
		}
	})
}

// apply commits one op at the next index and returns its result.
func (b *bench) apply(op fsm.Op) fsm.Result {
	b.t.Helper()
	b.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(int64(b.index), 0), Actor: "test", Op: op})
	if err != nil {
		b.t.Fatal(err)
	}
	res, err := b.store.ApplyBatch([]fsm.Entry{{Index: b.index, Data: data}})
	if err != nil {
		b.t.Fatal(err)
	}
	if res[0].Err != nil {
		b.t.Fatal(res[0].Err)
	}
	return res[0]
}

func (b *bench) block(prefix string) *fsm.Block {
	b.t.Helper()
	return b.apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix(prefix)}}).Block
}

func (b *bench) eventually(what string, cond func() bool) {
	b.t.Helper()
	wait.Until(b.t, what, cond)
}

func (b *bench) waitEnforced(index uint64) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), wait.Patience)
	defer cancel()
	if err := b.enforcer.WaitEnforced(ctx, index); err != nil {
		b.t.Fatalf("index %d is not enforced: %v", index, err)
	}
}
