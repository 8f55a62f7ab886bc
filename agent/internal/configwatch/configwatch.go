// Package configwatch publishes this node's shared config keys, and compares those of all nodes while it leads.
package configwatch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sharedconfig"
)

// New returns a feature that every agent runs.
func New(own sharedconfig.Keys) feature.Feature {
	return feature.Feature{Name: "configwatch", New: func(n feature.Node) feature.Parts {
		w := &watcher{node: &n, own: own}
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "publish", Run: w.publish}},
			Leading: []feature.Loop{{Name: "compare", Run: w.compare}},
			Problems: []feature.Problem{{
				Code: "config_differs", Severity: fsm.Warning, After: 10 * time.Second, // a new node has published its keys by then
				Advice: "Make these keys equal in the config files of all nodes, and restart the agents whose files you change (docs/guides/nodes.md).",
				Look:   func(time.Time) string { text, _ := w.problem.Load().(string); return text },
			}},
		}
	}}
}

type watcher struct {
	node    *feature.Node
	own     sharedconfig.Keys
	problem atomic.Value // a string
}

func (w *watcher) publish(ctx context.Context) error {
	select {
	case <-w.node.CaughtUp:
	case <-ctx.Done():
		return nil
	}
	round := func(ctx context.Context) (time.Duration, error) {
		return reconcile.Idle, w.commit(ctx, sharedconfig.Publish(w.node.View(), w.node.ID, w.own))
	}
	return reconcile.Loop{Node: w.node, Events: func(e *fsm.Event) bool { return e.Fleet != nil }, Reconcile: round}.Run(ctx)
}

func (w *watcher) compare(ctx context.Context) error {
	defer w.problem.Store("")
	round := func(ctx context.Context) (time.Duration, error) {
		view := w.node.View()
		w.problem.Store(sharedconfig.Problem(view))
		return reconcile.Idle, w.commit(ctx, sharedconfig.Agree(view))
	}
	return reconcile.Loop{
		Node: w.node, Kinds: sharedconfig.Kinds(), Reconcile: round, Pause: 100 * time.Millisecond,
		Events: func(e *fsm.Event) bool { return e.Node != nil || e.Type == fsm.EventFleetUpgraded },
	}.Run(ctx)
}

func (w *watcher) commit(ctx context.Context, ops []fsm.Op) error {
	if len(ops) == 0 {
		return nil
	}
	_, err := w.node.Commit(ctx, "node:"+w.node.ID, ops...)
	return err
}
