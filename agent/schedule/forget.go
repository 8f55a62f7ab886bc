package schedule

import (
	"context"
	"log/slog"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/retention"
)

// forgetInterval is the time between two searches for VMs to forget.
const forgetInterval = time.Minute

// maxForgets limits the VMs in one log entry, so that this entry does not delay a block that comes after it.
const maxForgets = 500

// Forgetter removes deleted VMs from the registry after the time that the settings give. Only the leader does so.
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

// forget removes the VMs that are due, unless they change in the meantime.
func (f *Forgetter) forget(ctx context.Context, now time.Time) {
	v := f.Store.View()
	settings, policy := v.Settings(), retention.New(v)
	var ops []fsm.Op
	for vm := range v.VMs("") {
		if vm.State != fsm.VMGone || now.Sub(vm.GoneAt) < settings.KeepsGoneVMs() || policy.Keeps(vm) {
			continue
		}
		if ops = append(ops, fsm.ForgetVM{ID: vm.ID, IfRevision: vm.Revision}); len(ops) == maxForgets {
			break // the others follow next time
		}
	}
	if len(ops) == 0 {
		return
	}
	if _, err := f.Propose(ctx, fsm.Command{Actor: "schedule:forget", Op: fsm.Batch{Ops: ops}}); err != nil && ctx.Err() == nil {
		f.Logger.Warn("deleted VMs could not be removed from the registry; trying again", "vms", len(ops), "after", forgetInterval, "err", err)
	}
}
