package receipts

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	// deadHostWait is the timeout for a dead host: a node that runs a targeted VM and that gossip reports as dead. It may still answer,
	// because gossip lags by seconds after a partition or an overload.
	deadHostWait = 2 * time.Second
	// deadHostPause is how long requests skip that wait after it has timed out. Otherwise a powered-off node would delay every request in
	// a batch.
	deadHostPause = 10 * time.Second
)

// Deadline holds the two deadlines of a request: one for live members, and an earlier one for dead hosts. A request that calls Await
// several times passes the same Deadline each time.
type Deadline struct{ live, deadHosts time.Time }

// Within returns the Deadline for a request with the given timeout. At most half of the timeout is spent on dead hosts.
func Within(wait time.Duration) Deadline {
	now := time.Now()
	return Deadline{live: now.Add(wait), deadHosts: now.Add(min(deadHostWait, wait/2))}
}

// Await collects receipts for the blocks, and returns one reply per member. It waits first for the dead hosts and then for the live
// members, until they confirm all blocks or their deadline passes. A member must reach the given log index to confirm; 0 accepts any.
func (t *Tracker) Await(ctx context.Context, index uint64, blocks []*fsm.Block, deadline Deadline) []*Reply {
	q := fsm.Query{WaitIndex: index}
	for _, b := range blocks {
		q.Blocks = append(q.Blocks, b.ID)
	}
	confirmsAll := func(r *fsm.Report) bool {
		return !slices.ContainsFunc(blocks, func(b *fsm.Block) bool { _, ok := Confirms(r, b); return !ok })
	}
	var hosts []fsm.Member
	if time.Now().Before(deadline.deadHosts) {
		hosts = t.deadHosts(blocks)
	}
	first := t.gather(ctx, hosts, q, time.Until(deadline.deadHosts), confirmsAll, func(*Reply) bool { return true })
	replies := t.Gather(ctx, t.opts.Backend.Members(), q, time.Until(deadline.live), confirmsAll)
	for _, host := range hosts {
		r := ReplyOf(replies, host.ID)
		if r == nil || r.Ok || r.Live() {
			continue
		}
		*r = *ReplyOf(first, host.ID)
		r.Member = host // keep the old LastHeard: WithoutReceipt would take a newer one as confirmation of a lift
		if !r.Ok && !r.Refused && ctx.Err() == nil {
			t.noteSilence(host.ID)
		}
	}
	return replies
}

// deadHosts returns the members that gossip reports as dead, that run a VM targeted by one of the blocks, and that have not confirmed that
// block. It omits members that timed out within the last deadHostPause.
func (t *Tracker) deadHosts(blocks []*fsm.Block) (hosts []fsm.Member) {
	v, members := t.opts.Backend.View(), t.Unasked()
	dead := map[string]fsm.Member{}
	for _, r := range members {
		if !r.Live() && !t.wasSilent(r.Member.ID) {
			dead[r.Member.ID] = r.Member
		}
	}
	for _, b := range blocks {
		if len(dead) == 0 || !Begun(b) {
			continue
		}
		for vm := range v.Targeted(b.Target) {
			if m, ok := dead[vm.Node]; ok && runs(vm) && t.WithoutReceipt(vm.Node, b, members) != "" {
				hosts = append(hosts, m)
				delete(dead, m.ID)
			}
		}
	}
	return hosts
}

func (t *Tracker) noteSilence(member string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silent[member] = time.Now()
}

func (t *Tracker) wasSilent(member string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.silent[member]) < deadHostPause
}
