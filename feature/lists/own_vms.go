package lists

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// listedVMs returns a loop for the leader, and the problem that it raises while a block on a list, or a filter for all VMs, drops the
// packets of VMs of the fleet.
func listedVMs(n *feature.Node) (feature.Loop, feature.Problem) {
	var found atomic.Value // the text of the problem
	var anyBlocked atomic.Bool
	loop := reconcile.Loop{
		Node: n, Pause: 5 * time.Second, // a round reads all VMs
		Events: func(e *fsm.Event) bool {
			return e.Block != nil && (e.Block.Target.List != "" || e.Block.Target.AllVMs) ||
				anyBlocked.Load() && (e.List != nil || e.VM != nil || e.Guard != nil)
		},
		Reconcile: func(context.Context) (time.Duration, error) {
			texts, blocked := findListedVMs(n.View())
			anyBlocked.Store(blocked)
			found.Store(text.FirstFew(texts, 3, "; "))
			return reconcile.Idle, nil
		},
	}
	run := func(ctx context.Context) error {
		defer found.Store("")
		return loop.Run(ctx)
	}
	return feature.Loop{Name: "own VMs", Run: run}, feature.Problem{
		Code: "list_restricts_vms", Severity: fsm.Warning,
		Advice: "For a feed, run palisade list edit NAME --outside-only. Otherwise remove the entries, or exempt their addresses from the list.",
		Look:   func(time.Time) string { problem, _ := found.Load().(string); return problem },
	}
}

// findListedVMs describes the VMs that each list restricts, and reports whether any list is blocked.
func findListedVMs(view *fsm.View) (texts []string, anyBlocked bool) {
	const named = 5
	uses := view.UsesOfLists()
	for list := range view.Lists("") {
		target := fsm.Target{List: list.Name}
		blocks := slices.DeleteFunc(uses[list.Name].FleetWide(), func(b *fsm.Block) bool { return b.State != fsm.BlockActive })
		if len(blocks) == 0 {
			continue
		}
		anyBlocked = true
		var ids []string
		for vm := range view.Targeted(target) {
			applying := view.ApplyingTo(vm)
			if slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return slices.Contains(applying, b) || view.KeepsOutVM(b, vm) }) {
				ids = append(ids, vm.ID)
			}
		}
		if len(ids) > 0 {
			slices.Sort(ids)
			texts = append(texts, fmt.Sprintf("list %s restricts your own VMs: %s", list.Name, text.FirstFew(ids, named, ", ")))
		}
	}
	return texts, anyBlocked
}
