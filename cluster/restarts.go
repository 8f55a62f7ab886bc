package cluster

import (
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/members"
)

// restarts tracks a grace period for each restarted member. A restarted member can serve requests before gossip reports it as alive,
// because memberlist keeps it marked as dead until the member refutes that.
type restarts struct {
	mu   sync.Mutex
	last map[string]restart
}

type restart struct {
	generation uint64
	noticed    time.Time // zero once this generation was seen alive
}

// observe records a member's generation (its start count) and gossip state, and reports whether it is in its grace period. The period
// begins when the generation increases. It ends after firstContact, or as soon as the member is alive.
func (r *restarts) observe(id string, generation uint64, alive bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.last[id]
	if generation > last.generation {
		last = restart{generation, time.Now()}
	}
	if alive {
		last.noticed = time.Time{}
	}
	if r.last == nil {
		r.last = map[string]restart{}
	}
	r.last[id] = last
	return time.Since(last.noticed) < firstContact
}

// newestGeneration returns the highest known start count of a member. A direct call from the member can carry a new count before the
// replicated state has it.
func (c *Cluster) newestGeneration(p members.Peer) uint64 {
	if c.contacts == nil {
		return p.Generation
	}
	return max(p.Generation, c.contacts.Newest(p.ID))
}
