// Package upgrade makes an upgrade of the fleet final: on the command of an administrator, or automatically after a time that can be set.
// Until then, the fleet writes nothing that the earlier version can't read, see fsm.View.Writes.
package upgrade

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// startDelay lets the nodes announce their versions to a new leader, because finishing can't be undone.
	startDelay = 5 * time.Second
	// longestWait bounds the effect of a clock that is corrected while the leader waits to finish.
	longestWait = time.Minute
	// reportAfter is how long an upgrade may be unfinished until this is reported as a problem.
	reportAfter = 7 * 24 * time.Hour
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "upgrade", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		f := &finisher{node: n}
		return feature.Parts{
			Leading: []feature.Loop{{Name: "upgrade", Run: f.run}},
			Problems: []feature.Problem{{
				Code: "upgrade_unfinished", Severity: fsm.Warning, After: reportAfter,
				Advice: "Upgrade or retire the nodes that are behind. Once all is well, run palisade upgrade finish; no node can go back to the earlier version after that.",
				Look:   func(time.Time) string { text, _ := f.unfinished.Load().(string); return text },
			}, {
				Code: "release_skipped", Severity: fsm.Critical,
				Advice: "Upgrade the nodes that are named to " + fsm.FloorRelease + " first, or retire those that will not return. " +
					"Until then, blocks stay in force and can be lifted, but most other changes are refused.",
				Look: func(time.Time) string {
					select {
					case <-n.CaughtUp:
						return skipped(n.View(), n.ID)
					default:
						return "" // the state may be from long ago
					}
				},
			}},
			Routes: routes(),
		}
	}}
}

// finisher runs on the leader.
type finisher struct {
	node       feature.Node
	unfinished atomic.Value // the text of the problem, a string
}

func (f *finisher) run(ctx context.Context) error {
	defer f.unfinished.Store("")
	return reconcile.Loop{
		Node: &f.node, Delay: startDelay, Reconcile: f.round,
		Kinds: []string{shared.Upgrades.Name()}, Events: func(e *fsm.Event) bool { return e.Node != nil || e.Fleet != nil },
	}.Run(ctx)
}

func (f *finisher) round(ctx context.Context) (time.Duration, error) {
	view := f.node.View()
	u := api.UpgradeOf(view)
	f.unfinished.Store(problem(u))
	if op := next(view, u, f.node.Now()); op != nil {
		return reconcile.Idle, f.write(ctx, op) // the write triggers the next round
	}
	return min(reconcile.Until(u.FinalAt, f.node.Now()), longestWait), nil
}

func (f *finisher) write(ctx context.Context, op fsm.Op) error {
	res, err := f.node.Propose(ctx, fsm.Command{Actor: "node:" + f.node.ID, Op: op})
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return err
}

// next returns what the leader has to write so that the upgrade becomes final in time, nil if there is nothing to do. The time is counted
// from when all nodes had the new version. If a node goes back to the earlier version, counting starts anew.
func next(view *fsm.View, u wire.Upgrade, now time.Time) fsm.Op {
	ready, known := shared.Upgrades.Get(view, shared.UpgradeReadyID)
	switch {
	case u.State != wire.UpgradeWaiting && known:
		return shared.Upgrades.Delete(shared.UpgradeReadyID, 0)
	case u.State != wire.UpgradeWaiting:
		return nil
	case ready.Format != u.Next:
		return shared.Upgrades.Put(shared.UpgradeReadyID, shared.Upgrade{Format: u.Next, Since: now.UTC()}, nil)
	case !u.FinalAt.IsZero() && !now.Before(u.FinalAt):
		return fsm.FinishUpgrade{Format: u.Next}
	}
	return nil
}

// skipped names the members that keep the log below fsm.Floor, or that can't read it since a recovery has raised it; "" if there are none.
// Every node reports this, because the leader may be one of them. A node's own entry is from before its start.
func skipped(view *fsm.View, self string) string {
	var old []string
	for _, n := range view.BelowFloor() {
		if n.ID != self {
			old = append(old, n.ID)
		}
	}
	if len(old) == 0 {
		return ""
	}
	return "the upgrade must go through " + fsm.FloorRelease + ": these nodes last ran an older release: " + strings.Join(old, ", ")
}

// problem returns why an upgrade needs an administrator, or "" if there is none to finish or it becomes final by itself.
func problem(u wire.Upgrade) string {
	switch {
	case u.State == wire.UpgradeRolling:
		return "an upgrade is not finished: older versions run on " + strings.Join(u.Behind, ", ")
	case u.State == wire.UpgradeWaiting && u.FinalAt.IsZero():
		return "an upgrade is not final: all nodes have the new version, but the fleet does not use its new functions yet"
	}
	return ""
}
