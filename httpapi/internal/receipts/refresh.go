package receipts

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// refreshTimeout is how long a read waits for a missing receipt. A node that is merely busy answers within it.
	refreshTimeout = 2 * time.Second
	// slowPause is how long reads do not wait for a node after it has failed to answer in time, so that one slow node does not delay
	// each row of a list and each event. The node is still asked.
	slowPause = 10 * time.Second
)

// required has the log indexes that a node's kernel must have reached. Lists have their own, because they load slowly.
type required struct{ blocks, lists uint64 }

// add includes a VM's restriction. The VM's own revision counts, because a new owner or address can bring it under an old block.
func (n required) add(v *fsm.View, vm *fsm.VM, r *fsm.Restriction) required {
	for _, e := range r.Effects {
		n.blocks = max(n.blocks, vm.Revision, e.Block.Index)
		if l, _, onList := v.List(e.Block.Target.List); onList {
			n.lists = max(n.lists, l.Revision, e.Block.Index)
		}
	}
	// A dry run has indexes that no node can have reached.
	return required{min(n.blocks, v.Index()), min(n.lists, v.Index())}
}

func (p Progress) covers(n required) bool { return p.blocks >= n.blocks && p.Enforced >= n.lists }

// refresh is a call to a node for its receipt.
type refresh struct {
	need   required
	done   chan struct{} // nil unless the call is under way
	failed time.Time     // when the last call ended without the receipt; zero if it brought one
}

// Refresh asks the nodes of restricted VMs for the receipts that NotInForce needs, all at once. It asks no node whose receipt is known, and
// waits for refreshTimeout at most on a LAN.
func (t *Tracker) Refresh(v *fsm.View, vms []*fsm.VM, members []*Reply) {
	needs := map[string]required{}
	for _, vm := range vms {
		if m := ReplyOf(members, vm.Node); m != nil && m.Live() && runs(vm) && t.ProgressOf(vm.Node).Enforced < v.Index() {
			needs[vm.Node] = needs[vm.Node].add(v, vm, new(v.Restriction(vm)))
		}
	}
	var calls []<-chan struct{}
	for node, need := range needs {
		if _, passive := v.Passive(node); passive || t.ProgressOf(node).covers(need) {
			continue
		}
		if done, wait := t.startRefresh(node, need); wait {
			calls = append(calls, done)
		}
	}
	for _, done := range calls {
		<-done
	}
}

// startRefresh asks a node, unless a call that is under way will do. wait is false if the node has failed lately.
//
//nolint:contextcheck,nolintlint // requests share the call, so it must not end with one of them
func (t *Tracker) startRefresh(node string, need required) (_ <-chan struct{}, wait bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.refreshes[node]
	wait = time.Since(last.failed) > slowPause
	sufficient := last.need.blocks >= need.blocks && last.need.lists >= need.lists
	if last.done != nil && (sufficient || !wait) {
		return last.done, wait
	}
	done := make(chan struct{})
	t.refreshes[node] = refresh{need: need, done: done, failed: last.failed}
	t.opts.Background.Go(func() {
		defer close(done)
		enough := func(*fsm.Report) bool { return t.ProgressOf(node).covers(need) }
		limit := func(m fsm.Member) time.Duration { return wan.Timeout(refreshTimeout, m.RoundTrip) }
		replies := t.gather(context.Background(), t.Member(node), fsm.Query{WaitIndex: need.blocks}, enough, limit)
		var next refresh
		if !enough(nil) && len(replies) > 0 && replies[0].Live() { // a node that is down costs no wait
			next.failed = time.Now()
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.refreshes[node] = next
	})
	return done, wait
}

func runs(vm *fsm.VM) bool { return vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating }
