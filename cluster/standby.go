package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/loop"
)

// standbyCheck is how often the leader checks that the standby still has the seal key.
const standbyCheck = 15 * time.Second

// partner returns the other node of a sealed.Pair, or "" if this node is in none. The leader's partner is the standby.
func (c *Cluster) partner(view *fsm.View) string {
	pair := sealed.Pair(view)
	if i := slices.Index(pair, c.id); i >= 0 {
		return pair[1-i]
	}
	return ""
}

// isStandby reports whether this non-voter must keep its seal key. It also does so after a third node has joined, until there are more
// voters: the new node may never start.
func (c *Cluster) isStandby() bool {
	view := c.store.View()
	self, known := view.Node(c.id)
	awaitsVote := known && !self.Remote && len(c.voterIDs()) == 1 && view.Settings().WantedVoters() > 1
	return c.partner(view) != "" || awaitsVote
}

// entrustStandby keeps the current seal key on the standby while this node leads, until ctx ends.
func (c *Cluster) entrustStandby(ctx context.Context, r *running) {
	var confirmed string
	var confirmedAt time.Time
	for loop.Sleep(ctx, onTick(manageEvery)) {
		id := c.partner(c.store.View())
		if id == "" || r.leadership.current() == nil || id == confirmed && time.Since(confirmedAt) < standbyCheck || c.sealKeys() == nil {
			continue
		}
		resp, err := c.helloTo(ctx, id)
		if err != nil || c.partner(c.store.View()) != id { // it may have been marked as remote during the call
			continue
		}
		if c.hasSealKey(resp) || c.entrust(ctx, id) == nil {
			confirmed, confirmedAt = id, time.Now()
		}
	}
}
