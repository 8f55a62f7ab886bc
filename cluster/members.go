package cluster

import (
	"context"
	"slices"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
)

// followState keeps the directory of members in step with the state until ctx ends. It ends this node's part in the fleet once the state
// says that the node was retired.
func (c *Cluster) followState(ctx context.Context) {
	view := c.store.View()
	for w := c.store.Watch(view.Index()); view != nil; view = nextMembers(ctx, w) {
		if view.Index() > 0 {
			if r, ok := members.FromView(view); ok {
				c.enforce(r)
			}
			if n, known := view.Node(c.id); known && !n.Member() {
				c.finish(peer.NewRetiredError(c.id, n.RetiredAt))
			}
		}
	}
}

// nextMembers waits for a change of a member or of the fleet's settings and keys, and returns the new state. It returns nil when ctx ends.
func nextMembers(ctx context.Context, w *fsm.Watcher) *fsm.View {
	for {
		view, events, err := w.Next(ctx)
		if err != nil || slices.ContainsFunc(events, func(e *fsm.Event) bool { return e.Node != nil || e.Fleet != nil }) {
			return view // after ErrCompacted too: the missing events may have been such a change
		}
	}
}

// enforce replaces the roster, which is the list of members, unless a newer one is known. Nodes that are no longer members are cut off
// before anything waits for the disk.
func (c *Cluster) enforce(r members.Roster) {
	changed, err := c.dir.Put(r)
	if err != nil {
		c.log.Error("the members of the fleet can't be read from the state", "err", err)
	}
	if !changed {
		return
	}
	c.live.tidy()
	c.env.closeStale()
	if err := c.dir.Save(); err != nil {
		c.log.Error("the members of the fleet can't be saved for the next start", "err", err)
	}
}

// mayRaft reports whether a member may open raft connections to this node, with which it can write into the log. That is allowed for a
// member that has proven that it has the seal key (see identity.Identity.SendProof), and for a voter in this node's own log, which may have
// lost the key. If this node has no seal key, it does not vote, and accepts raft connections of all members.
func (c *Cluster) mayRaft(from string, proven bool) bool {
	return proven || c.identity.SealKey() == nil || c.voters()[from]
}
