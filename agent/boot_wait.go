package agent

import (
	"context"
	"errors"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/bootwait"
)

// Enforces reports whether a node is meant to block VMs: it belongs to a fleet, and is neither bypassed nor in watch-only mode. It only
// reads the data directory, so no agent has to run.
func Enforces(cfg Config) bool {
	_, err := cluster.LoadIdentity(cfg.DataDir)
	return !errors.Is(err, cluster.ErrNoIdentity) && !cfg.passiveFiles().Dormant()
}

// addBootWait tells palisade-wait.service when VMs may start. It returns the check that reports an expired wait.
func (w *wiring) addBootWait(h *host) []feature.Problem {
	dir, packaged := bootwait.FromEnvironment()
	if !packaged {
		return nil
	}
	w.plan.add(stageAPI, "boot wait", func(ctx context.Context) error {
		if w.awaitEnforcing(ctx, h) {
			if err := dir.MarkReady(); err != nil {
				w.log.Error("can't tell palisade-wait.service that VMs may start", "err", err)
			}
		}
		<-ctx.Done()
		return nil
	})
	return []feature.Problem{{
		Code: "boot_wait_expired", Severity: fsm.Warning, Look: dir.Warning,
		Advice: "Blocked VMs may have been online until the agent was ready. Look for a late network, a missing quorum or a failed start in " +
			"journalctl -b -u palisade. To clear this warning, run systemctl restart palisade-wait on that node.",
	}}
}

// awaitEnforcing waits until the kernel has the fleet's current blocks, lists and restrictions, and returns false if ctx ends first. It
// must not wait for the inventory, because the hypervisor starts only afterwards.
func (w *wiring) awaitEnforcing(ctx context.Context, h *host) bool {
	select {
	case <-w.member.caughtUp:
	case <-ctx.Done():
		return false
	}
	index := w.member.store.View().Index()
	return h.enforcer.WaitTold(ctx, index) == nil && h.lists.WaitEnforced(ctx, index) == nil
}
