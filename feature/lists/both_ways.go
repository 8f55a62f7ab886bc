package lists

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// feedsUsedBothWays returns a loop for the leader, and the problem that it raises while a block drops the addresses of a feed that another
// allows. The state refuses that for new blocks, but it can date from an older release, or from a restore.
func feedsUsedBothWays(n *feature.Node) (feature.Loop, feature.Problem) {
	var found atomic.Value // the text of the problem
	loop := reconcile.Loop{
		Node: n, Pause: 5 * time.Second, // a round reads all filters
		Events: func(e *fsm.Event) bool { return e.List != nil || mayChangeUse(e) },
		Reconcile: func(context.Context) (time.Duration, error) {
			found.Store(text.FirstFew(findUsedBothWays(n.View()), 3, "; "))
			return reconcile.Idle, nil
		},
	}
	run := func(ctx context.Context) error {
		defer found.Store("")
		return loop.Run(ctx)
	}
	return feature.Loop{Name: "uses of feeds", Run: run}, feature.Problem{
		Code: "list_used_both_ways", Severity: fsm.Warning,
		Advice: "What the feed leaves out is locked out. Load it into a second list with palisade list source, and use one list for each.",
		Look:   func(time.Time) string { problem, _ := found.Load().(string); return problem },
	}
}

// mayChangeUse reports whether an event can change how a list is used. A filter without a list may have had one before.
func mayChangeUse(e *fsm.Event) bool {
	return e.Block != nil && (e.Block.Target.List != "" || e.Block.IsFilter())
}

func findUsedBothWays(view *fsm.View) (texts []string) {
	if !hasFeeds(view) {
		return nil
	}
	uses := view.UsesOfLists()
	for list := range view.Lists("") {
		if both := uses[list.Name].BothWays(); both != "" && list.Source.URL != "" {
			texts = append(texts, fmt.Sprintf("the feed of list %s is used in two ways: %s", list.Name, both))
		}
	}
	return texts
}
