package owners

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// movedAddressTime is how long staff are told of a block that has ended because its address left a VM without an owner.
const movedAddressTime = 24 * time.Hour

// movedAddresses finds such blocks. Nothing says whether the next VM with the address is the same customer's. It runs on the leader.
type movedAddresses struct {
	node  *feature.Node
	found atomic.Value // string
}

func (m *movedAddresses) problem(time.Time) string {
	found, _ := m.found.Load().(string)
	return found
}

func (m *movedAddresses) run(ctx context.Context) error {
	defer m.found.Store("")
	return reconcile.Loop{
		Node: m.node,
		Events: func(e *fsm.Event) bool {
			return e.Block != nil && e.Block.LiftedBy == fsm.ByReassignment || (e.Block != nil || e.VM != nil) && m.problem(e.Time) != ""
		},
		Pause: 2 * time.Second, // each round reads all ended blocks
		Reconcile: func(context.Context) (time.Duration, error) {
			now := m.node.Now()
			found, due := findMoved(m.node.View(), now)
			m.found.Store(found)
			return reconcile.Until(due, now), nil
		},
	}.Run(ctx)
}

// findMoved describes the blocks that have ended in this way, unless staff have since blocked the VM or the address, or given the VM an
// owner. due is when the first of them is too old, or zero.
func findMoved(view *fsm.View, now time.Time) (description string, due time.Time) {
	var found text.Findings
	for _, b := range view.ReassignedSince(now.Add(-movedAddressTime)) {
		vm, known := view.VM(b.Holder.VM)
		if !known || vm.Life != b.Holder.Life || vm.Owner != "" {
			continue
		}
		if vm.State == fsm.VMGone && !vm.GoneAt.After(b.LiftedAt) { // billing has shown that the next holder is another client
			continue
		}
		again := slices.AppendSeq(slices.Collect(view.OpenOn(b.Target)), view.OpenOn(fsm.Target{VM: vm.ID}))
		if slices.ContainsFunc(again, func(other *fsm.Block) bool { return !other.CreatedAt.Before(b.LiftedAt) }) {
			continue
		}
		found.Add(vm.ID, "block %s (%s) has ended, because %s went to another VM from %s, which has no owner", b.ID, b.Reason, b.Target, vm.ID)
		if due.IsZero() {
			due = b.LiftedAt.Add(movedAddressTime)
		}
	}
	return found.String(), due
}
