package schedule

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
)

// forgetInterval is the time between two searches for VMs to forget.
const forgetInterval = time.Minute

// maxForgets limits the VMs in one log entry, so that this entry does not delay a block that comes after it.
const maxForgets = 500

// Forgetter archives gone VMs after the time that the settings give, and keeps the archive within its limit. Only the leader does so.
type Forgetter struct {
	Store   *fsm.Store
	Leads   func() bool // reports whether this node is the leader
	Clock   *Clock
	Propose func(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Logger  *slog.Logger
}

// Run removes VMs until ctx ends.
func (f *Forgetter) Run(ctx context.Context) error {
	tick := time.NewTicker(forgetInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if f.Leads() && f.Clock.Measure(ctx, time.Time{}) {
				f.forget(ctx, f.Clock.Now())
			}
		}
	}
}

// forget archives and removes the VMs that are due, unless one of them changes in the meantime.
func (f *Forgetter) forget(ctx context.Context, now time.Time) {
	groups := retention.Plan(f.Store.View(), now, retention.MaxArchived)
	ops := slices.Concat(groups[:min(len(groups), maxForgets)]...) // the others follow next time
	if len(ops) == 0 {
		return
	}
	batch := fsm.Batch{Ops: ops[:min(len(ops), fsm.MaxBatchOps)], Atomic: true}
	res, err := f.Propose(ctx, fsm.Command{Actor: "schedule:forget", Op: batch})
	for _, r := range append(slices.Clone(res.Items), res) {
		if r.Err != nil && r.Err.Code != fsm.CodeAborted {
			err = r.Err
		}
	}
	if err != nil && ctx.Err() == nil {
		f.Logger.Warn("gone VMs could not be archived; trying again", "vms", len(groups), "after", forgetInterval, "err", err)
	}
}
