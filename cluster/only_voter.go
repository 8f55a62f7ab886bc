package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/cluster/apply"
)

// electOnlyVoter makes the only voter of a fleet stand for election at once. Raft would first wait one or two heartbeat timeouts for
// another leader, and there can be none.
func (c *Cluster) electOnlyVoter(r *running) {
	if r.transport.Gated.Load() || !slices.Equal(apply.VotersIn(r.servers()), []string{c.id}) {
		return
	}
	// Raft has no call for this. But a follower checks for a leader whenever its heartbeat timeout is shortened.
	usual := r.raft.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout += time.Millisecond
	longer.ElectionTimeout += time.Millisecond
	if err := errors.Join(r.raft.ReloadConfig(longer), r.raft.ReloadConfig(usual)); err != nil {
		c.log.Warn("the election waits for raft's timeout", "err", err)
	}
}
