package cluster

import (
	"context"
	"time"
)

// SetDiverged records whether a majority of the voters has another state than this node at the same log index. Such a node hands over the
// leadership, is not made a voter, and takes on no further non-voters, which might receive its snapshot.
//
// It still votes and may be elected, because its log may have entries that the other running voters lack.
func (c *Cluster) SetDiverged(diverged bool) { c.diverged.Store(diverged) }

// yieldWhileDiverged hands over the leadership whenever this node has it with a diverged state, until ctx ends.
func (c *Cluster) yieldWhileDiverged(ctx context.Context, r *running) {
	manager := &voterManager{c: c, r: r}
	for {
		changed := r.leadership.change()
		var retry <-chan time.Time
		if r.leadership.current() != nil {
			if successor := c.intactSuccessor(ctx); successor != "" {
				manager.transfer(successor, "its state differs from the majority's")
			}
			retry = time.After(onTick(manageEvery))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// intactSuccessor returns a voter that can take over from this node, "" if there is none or this node has not diverged.
func (c *Cluster) intactSuccessor(ctx context.Context) string {
	if !c.diverged.Load() {
		return ""
	}
	for _, id := range c.voterIDs() {
		if resp, err := c.helloTo(ctx, id); err == nil && resp.GetCaughtUp() && !resp.GetGated() {
			return id
		}
	}
	return ""
}
