package receipts

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	// deadHostWait is how long a request waits for the node of a targeted VM although gossip considers it dead. Gossip is wrong for seconds
	// after a partition or an overload, and without that node's receipt the request is not confirmed.
	deadHostWait = 2 * time.Second
	// deadHostPause is how long such a node is not waited for after it has stayed silent, so that a node which is off does not delay each
	// request of a batch.
	deadHostPause = 10 * time.Second
)

// Deadline says until when one request waits for receipts, over all its calls of Await.
type Deadline struct{ live, deadHosts time.Time }

// Within returns the deadline of a request that may wait this long. Dead nodes get at most half of the time.
func Within(wait time.Duration) Deadline {
	now := time.Now()
	return Deadline{live: now.Add(wait), deadHosts: now.Add(min(deadHostWait, wait/2))}
}

// Await asks the members for receipts of the blocks until each live member and each node of a targeted VM has given all of them, or the
// deadline is reached. A receipt counts only if the member has reached the given log index; 0 accepts any.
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
		r.Member = host // a sign of life during the wait must not count as evidence that it has applied the change
		if !r.Ok && !r.Refused && ctx.Err() == nil {
			t.noteSilence(host.ID)
		}
	}
	return replies
}

// deadHosts returns the dead members that are worth waiting for: they run a VM that one of the blocks targets, and its receipt is missing.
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
