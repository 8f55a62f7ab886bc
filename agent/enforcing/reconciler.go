package enforcing

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// reconciler keeps the kernel tables of one feature equal to the state.
type reconciler struct {
	syncLoop
	feature.Reconciler
	restriction restrict.Any // nil for other tables
	log         *slog.Logger
	drift       *watchdog.Drift

	standing   // its mu guards what follows
	local      enforce.Local
	localCalls callCounts
	reconciled uint64 // log index of the last state for which Reconcile has succeeded, even if it could change nothing yet
}

// Reconcile adds tables of a feature to those that the enforcer is responsible for, and returns the loop that keeps them equal to the
// state. It must not be called after the agent has started.
func (e *Enforcer) Reconcile(of feature.Reconciler, log *slog.Logger) (run func(context.Context) error) {
	return e.addReconciler(of, log).Run
}

func (e *Enforcer) addReconciler(of feature.Reconciler, log *slog.Logger) *reconciler {
	r := &reconciler{
		syncLoop: newSyncLoop(e.store, e.caughtUp), Reconciler: of, log: log, standing: newStanding(),
		drift: watchdog.NewDrift(e.registry, of.Tables),
	}
	r.drift.ReportTo(e.incidents)
	e.OnLocal(r.SetLocal)
	e.reconcilers = append(e.reconcilers, r)
	return r
}

func (r *reconciler) status() restrict.Status {
	if r.restriction == nil {
		return restrict.Status{}
	}
	return r.restriction.Status()
}

// enforces reports whether a block's receipt depends on these tables.
func (r *reconciler) enforces(b *fsm.Block) bool {
	if r.restriction != nil {
		return r.restriction.Enforces(b)
	}
	return r.Receipt != nil && b.Enforcer() != fsm.EnforcerCore
}

// SetLocal passes on what this node knows of itself. l must not be changed afterwards.
func (r *reconciler) SetLocal(l enforce.Local) {
	r.mu.Lock()
	r.local = l
	r.localCalls.made++
	r.mu.Unlock()
	loop.Wake(r.localCh)
}

// Problem returns why the kernel differs from the state, or "".
func (r *reconciler) Problem() string {
	_, why := r.Standing()
	if why == "" {
		return cmp.Or(r.status().Kept, r.status().Warning)
	}
	return r.Title + ": " + why
}

// Run keeps the tables equal to the state until ctx ends. They stay in the kernel afterwards.
func (r *reconciler) Run(ctx context.Context) error {
	var s feature.State
	due := false // the kernel may differ from s
	r.runLoop(ctx, callbacks{
		changed: func(b batch) {
			s.View, s.Events, s.Reset, due = b.view, append(s.Events, b.events...), s.Reset || b.reset, true
		},
		local:    func() { due = true },
		caughtUp: func() { s.CaughtUp, due = true, true },
		check: func(ctx context.Context) bool {
			if !due {
				due = r.check(ctx)
			}
			return !r.Empty()
		},
		count: r.Count,
		step: func(ctx context.Context) error {
			if !due || s.View == nil {
				return nil
			}
			r.mu.Lock()
			s.Local, r.localCalls.compiled = r.local, r.localCalls.made
			r.mu.Unlock()
			err := r.Reconcile(ctx, s)
			s.Events, s.Reset = nil, false
			if err != nil {
				return err
			}
			due = false
			r.reached(&s)
			r.drift.Undone()
			return nil
		},
		failed: func(err error) {
			r.log.Error("tables in the kernel are behind the state; trying again", "tables", r.Tables, "err", err)
			r.behind(err.Error())
			r.drift.Failed(err)
		},
	})
	return nil
}

// reached records that the kernel has a state. It is complete only once the node has caught up and knows its VMs.
func (r *reconciler) reached(s *feature.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problem, r.reconciled, r.localCalls.enforced = "", s.View.Index(), r.localCalls.compiled
	if s.CaughtUp && s.Local.Reported && !r.status().Delayed {
		r.enforced = s.View.Index()
	}
	r.advance()
}

// awaitBlocks waits until the tables have the state of a log index, or until ctx ends. It does not wait for other blocks that are delayed,
// such as one whose list is being loaded.
func (r *reconciler) awaitBlocks(ctx context.Context, blocks []*fsm.Block, index uint64) {
	if r.wait(ctx, func() bool { return r.reconciled >= index }) != nil {
		return
	}
	isMissing := func(b *fsm.Block) bool {
		report := fsm.BlockReport{Enforced: true}
		r.complete(ctx, b, &report)
		return !report.Enforced
	}
	if !r.status().Delayed || slices.ContainsFunc(blocks, isMissing) {
		_ = r.WaitEnforced(ctx, index)
	}
}

// complete lets the feature complete the receipt of a block.
func (r *reconciler) complete(ctx context.Context, b *fsm.Block, report *fsm.BlockReport) {
	if r.restriction != nil {
		r.restriction.Receipt(ctx, b, report)
		return
	}
	enforced, _ := r.Standing()
	report.Enforced = report.Enforced && enforced >= b.Index
	r.Receipt(ctx, b, report)
}

// check reports whether another program changed the tables.
func (r *reconciler) check(ctx context.Context) bool {
	err := r.Check(ctx)
	if err == nil || ctx.Err() != nil {
		return false
	}
	r.drift.Found(err.Error())
	r.log.Error("another program changed tables in the kernel; restoring them", "tables", r.Tables, "err", err)
	return true
}
