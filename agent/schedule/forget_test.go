package schedule

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestGoneVMsAreArchived(t *testing.T) {
	b := newClockFleet(t)
	b.apply(fsm.ObserveVM{ID: "stopped", Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1})
	b.apply(fsm.ObserveVM{ID: "gone", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	vm := b.apply(fsm.ObserveVM{ID: "gone", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1}).VM
	f := &Forgetter{Logger: slog.New(slog.DiscardHandler), Store: b.store,
		Propose: func(_ context.Context, c fsm.Command) (fsm.Result, error) { return b.propose(c) }}
	for _, early := range []time.Duration{time.Second, 0} {
		f.forget(t.Context(), vm.GoneAt.Add(fsm.DefaultForgetVMsAfter-early))
		if v := b.store.View(); v.IsArchived("gone") != (early == 0) || v.IsArchived("stopped") {
			t.Errorf("%v before the time in the settings, %d VMs are archived", early, v.CountArchived())
		}
	}
}

// TestAWrongClockForgetsNoVM: the leader's clock is far ahead of the fleet's time, by which a VM was deleted just now.
func TestAWrongClockForgetsNoVM(t *testing.T) {
	bubble(t, func(t *testing.T, b *clockFleet, ctx context.Context) {
		const ahead = 2 * fsm.DefaultForgetVMsAfter
		b.set(func() { b.offsets["n2"], b.offsets["n3"], b.stamp = -ahead, -ahead, time.Now().Add(-ahead) })
		b.apply(fsm.Batch{Ops: []fsm.Op{
			fsm.ObserveVM{ID: "gone", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1},
			fsm.ObserveVM{ID: "gone", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1},
		}})
		f := &Forgetter{Logger: slog.New(slog.DiscardHandler), Store: b.store, Leads: func() bool { return true }, Clock: b.clock("n1"),
			Propose: func(_ context.Context, c fsm.Command) (fsm.Result, error) { return b.propose(c) }}
		go func() { _ = f.Run(ctx) }()
		time.Sleep(forgetInterval + time.Second)
		if vm, known := b.store.View().VM("gone"); !known || vm.Archived() {
			t.Error("it was forgotten or archived")
		}
	})
}
