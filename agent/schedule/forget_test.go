package schedule

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
)

// TestGoneVMsAreForgotten: a VM is forgotten only if it has been gone for the time in the settings, and only if its account is not blocked.
func TestGoneVMsAreForgotten(t *testing.T) {
	b := newClockFleet(t)
	b.format = retention.ArchiveFormat - 1
	for id, phase := range map[string]fsm.Phase{"runs": fsm.PhaseRunning, "stopped": fsm.PhaseStopped, "gone": fsm.PhaseRemoved,
		"unpaid": fsm.PhaseRemoved} {
		b.apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
		b.apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: phase, Epoch: 1})
	}
	b.apply(fsm.DeclareVM{ID: "unpaid", Owner: "acct-1"})
	b.apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}})
	f := &Forgetter{Logger: slog.New(slog.DiscardHandler), Store: b.store, Leads: func() bool { return true },
		Propose: func(_ context.Context, c fsm.Command) (fsm.Result, error) {
			b.apply(c.Op)
			return fsm.Result{}, nil
		}}
	vm, _ := b.store.View().VM("gone")
	f.forget(t.Context(), vm.GoneAt.Add(fsm.DefaultForgetVMsAfter-time.Second))
	if _, known := b.store.View().VM("gone"); !known {
		t.Fatal("it was forgotten too early")
	}
	f.forget(t.Context(), vm.GoneAt.Add(fsm.DefaultForgetVMsAfter))
	if _, known := b.store.View().VM("gone"); known {
		t.Error("it was not forgotten")
	}
	if n := b.store.View().CountVMs(); n != 3 {
		t.Errorf("%d VMs are left, want 3", n)
	}
}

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

// TestAPoweredOffDomainKeepsItsSettings: a transient domain is gone while it is off, for any length of time.
func TestAPoweredOffDomainKeepsItsSettings(t *testing.T) {
	const id = "00000000-0000-4000-8000-000000000012"
	address := netip.MustParsePrefix("198.51.100.12/32")
	owner := fsm.DeclareVM{ID: id, Owner: "acct-1"}
	for name, c := range map[string]struct {
		id   string
		op   fsm.Op
		kept bool
	}{
		"owner":            {id, owner, true},
		"address":          {id, fsm.DeclareVM{ID: id, Addresses: []netip.Prefix{address}}, true},
		"anti-spoofing":    {id, fsm.DeclareVM{ID: id, SourceGuard: fsm.SourceOff}, true},
		"quota":            {id, fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + id, Data: "{}"}, true},
		"ceilings":         {id, fsm.PutObject{Kind: "ceilings", ID: "vm:" + id, Data: "{}"}, true},
		"exception":        {id, fsm.PutObject{Kind: fsm.ObjectException, ID: "e1", Data: `{"vm":"` + id + `"}`}, true},
		"platform's owner": {id, fsm.DeclareVM{ID: id, Owner: "opennebula:7"}, false},
		"reusable id":      {"pve-142", fsm.DeclareVM{ID: "pve-142", Owner: "acct-1"}, false},
		"reinstalled":      {id, fsm.Batch{Ops: []fsm.Op{owner, fsm.PutObject{Kind: "successor", ID: id, Data: `{"state":"followed"}`}}}, false},
	} {
		b := newClockFleet(t)
		b.format = retention.ArchiveFormat - 1
		b.apply(fsm.ObserveVM{ID: c.id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
		b.apply(c.op)
		before, _ := b.store.View().VM(c.id)
		b.apply(fsm.ObserveVM{ID: c.id, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
		f := &Forgetter{Logger: slog.New(slog.DiscardHandler), Store: b.store,
			Propose: func(_ context.Context, c fsm.Command) (fsm.Result, error) { return b.propose(c) }}
		f.forget(t.Context(), b.store.View().Time().Add(fsm.MaxForgetVMsAfter))
		if _, kept := b.store.View().VM(c.id); kept != c.kept {
			t.Errorf("%s: kept is %t", name, kept)
		}
		for range b.store.View().VMsWithin(address) {
			t.Errorf("%s: the VM has its address while it is gone", name)
		}
		b.apply(fsm.ObserveVM{ID: c.id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 2})
		if vm, _ := b.store.View().VM(c.id); c.kept && (vm.Owner != before.Owner || !slices.Equal(vm.OwnAddresses(), before.Declared)) {
			t.Errorf("%s: it came back as %+v", name, vm)
		}
	}
}
