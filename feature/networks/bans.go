package networks

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

// liftBansOfVMs runs on the leader until ctx ends. It lifts a ban when a VM gets the banned address. Otherwise a token of the scope blocker
// could cut off future customers, by banning free addresses.
func liftBansOfVMs(ctx context.Context, n *feature.Node) error {
	concerns := func(e *fsm.Event) bool { return mayBanVM(n.View(), e) }
	round := func(ctx context.Context) (time.Duration, error) {
		lifts := bansOfVMs(n.View())
		if len(lifts) == 0 {
			return reconcile.Idle, nil
		}
		_, err := n.Commit(ctx, "node:"+n.ID, lifts...)
		return reconcile.Again, err // one batch may not hold them all
	}
	const pause = time.Second // each round reads all blocks
	return reconcile.Loop{Node: n, Events: concerns, Pause: pause, Reconcile: round}.Run(ctx)
}

// mayBanVM reports whether an event can have given bansOfVMs something to lift.
func mayBanVM(v *fsm.View, e *fsm.Event) bool {
	switch {
	case e.Block != nil:
		return !e.Block.State.Over() && e.Block.IsBan() && coversVM(v, e.Block)
	case e.VM != nil:
		return slices.ContainsFunc(e.VM.HeldAddresses(), func(p netip.Prefix) bool {
			return slices.ContainsFunc(v.OpenOnAddresses(p), (*fsm.Block).IsBan)
		})
	}
	return e.Token != nil
}

func coversVM(v *fsm.View, ban *fsm.Block) bool {
	for vm := range v.VMsWithin(ban.Target.Prefix) {
		if slices.ContainsFunc(vm.WithoutReported().HeldAddresses(), ban.Target.Prefix.Overlaps) {
			return true
		}
	}
	return false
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
		if !b.State.Over() && blockers[b.Actor] && b.IsBan() && coversVM(v, b) {
			lifts = append(lifts, fsm.LiftBlock{ID: b.ID})
		}
	}
	return lifts[:min(len(lifts), fsm.MaxBatchOps)]
}
