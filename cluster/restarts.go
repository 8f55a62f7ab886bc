package cluster

import (
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/members"
)

// restarts records which members have started again and are not seen alive yet. Such a member can be up to date and serve requests while
// gossip still considers it dead, because it must first hear of its own death and refute it.
type restarts struct {
	mu   sync.Mutex
	last map[string]restart
}

type restart struct {
	generation uint64
	noticed    time.Time // zero once this generation was seen alive
}

// observe takes what is known about a member now. It reports whether the member has just started, so that it is too early to call it dead.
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

// newestGeneration returns how often a member has started, by the state or by its own greeting, which comes earlier.
func (c *Cluster) newestGeneration(p members.Peer) uint64 {
	if c.contacts == nil {
		return p.Generation
	}
	return max(p.Generation, c.contacts.Newest(p.ID))
}
