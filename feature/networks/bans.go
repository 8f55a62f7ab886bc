package networks

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/bans"
	"github.com/palisade/palisade/internal/loop"
)

// liftBansOfVMs runs on the leader until ctx ends. It lifts a ban when a VM gets the banned address. Otherwise a token of the scope blocker
// could cut off future customers, by banning free addresses.
func liftBansOfVMs(ctx context.Context, n *feature.Node) error {
	wait := n.Waiter(func(e *fsm.Event) bool { return e.VM != nil || e.Type == fsm.EventBlockAdded && bans.Is(e.Block) })
	for {
		if lifts := bansOfVMs(n.View()); len(lifts) == 0 {
			wait(ctx, 0)
		} else if _, err := n.Commit(ctx, "node:"+n.ID, lifts...); err != nil {
			n.Log.Warn("bans of addresses that VMs have now could not be lifted; trying again", "err", err)
		}
		if !loop.Sleep(ctx, time.Second) { // each round reads all blocks
			return nil
		}
	}
}

// bansOfVMs returns the ops that lift the bans by tokens of the scope blocker that cover an address of a VM. Addresses that only the guest
// claims do not count, or a customer could lift any ban.
func bansOfVMs(v *fsm.View) (lifts []fsm.Op) {
	blockers := map[string]bool{}
	for t := range v.Tokens("") {
		if t.Scope == fsm.ScopeBlocker {
			blockers["token:"+t.Name] = true
		}
	}
	if len(blockers) == 0 {
		return nil
	}
	for b := range v.Blocks("") {
		if b.State.Over() || !blockers[b.Actor] || !bans.Is(b) {
			continue
		}
		for vm := range v.VMsWithin(b.Target.Prefix) {
			if slices.ContainsFunc(vm.OwnAddresses(), b.Target.Prefix.Overlaps) {
				lifts = append(lifts, fsm.LiftBlock{ID: b.ID})
				break
			}
		}
	}
	return lifts[:min(len(lifts), fsm.MaxBatchOps)]
}
