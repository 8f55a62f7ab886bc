package stream

import (
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
)

// leaderView is what a non-voter knows about the leader, and about the path of nodes on which the leader's heartbeats reach it.
type leaderView struct {
	silence time.Duration // the longest time without contact after which Commit and Proof still count

	mu    sync.Mutex
	state Leader
}

// Leader is what a non-voter knows about the leader at one moment. Callers get copies, so Path is replaced and never changed in place.
type Leader struct {
	ID      string
	Term    uint64
	Commit  uint64    // the leader's commit index, confirmed in this term; 0 if none was
	Contact time.Time // when the leader was last heard; this is later than the true time by the network's delay
	// Proof is the commit index that the leader has confirmed since contact with it was last lost; 0 if it has not confirmed one yet.
	Proof uint64
	gap   uint64 // counts how often contact was lost

	Path     []string      // from a voter to the upstream, or to the last upstream if there is none now
	Attached bool          // Path is unbroken from a voter to this node
	changed  chan struct{} // closed with the next change
}

// hear processes a heartbeat that has just arrived. No clocks are compared: the heartbeat says how long ago the leader was last heard, and
// each node on the path adds the time for which it kept the heartbeat.
func (w *leaderView) hear(b *peerpb.FollowBeat) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := &w.state
	k.Path, k.Attached = b.GetPath(), b.GetAttached()
	defer w.wake()
	if b.GetAge() < 0 {
		return
	}
	contact := time.Now().Add(-time.Duration(b.GetAge()))
	if contact.Before(k.Contact) || b.GetTerm() < k.Term {
		return // another upstream has sent something newer
	}
	if contact.Sub(k.Contact) > w.silence {
		k.Commit, k.Proof = 0, 0
		k.gap++
	}
	if b.GetTerm() > k.Term {
		k.Commit = 0
	}
	k.ID, k.Term, k.Contact = b.GetLeader(), b.GetTerm(), contact
	k.Commit = max(k.Commit, b.GetCommit())
}

// detach records that there is no upstream any more. The last path is kept, because the search for the next upstream begins there.
func (w *leaderView) detach() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Attached = false
	w.wake()
}

// wake announces a change. The caller holds mu.
func (w *leaderView) wake() {
	close(w.state.changed)
	w.state.changed = make(chan struct{})
}

func (w *leaderView) now() Leader {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

// prove records an index that the leader has confirmed. gap is the value of Leader.gap when the leader was asked: if contact was lost since
// then, the answer does not count.
func (w *leaderView) prove(index, gap uint64, leader string, asked time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	k := &w.state
	if k.gap != gap {
		return
	}
	k.Proof = max(k.Proof, index, 1)
	if leader == k.ID && asked.After(k.Contact) { // the answer is newer than heartbeats that still wait behind log entries
		k.Contact = asked
	}
	w.wake()
}

// Fresh reports whether the leader was heard within a limit.
func (k *Leader) Fresh(limit time.Duration) bool {
	return k.ID != "" && time.Since(k.Contact) < limit
}

// Upstream returns the node that sends the log to this one, or did last; "" if there was none.
func (k *Leader) Upstream() string {
	if len(k.Path) == 0 {
		return ""
	}
	return k.Path[len(k.Path)-1]
}

// Covers reports whether a log up to this index has everything that the leader had committed when it was last heard. The commit index of a
// heartbeat is not enough for that, because the heartbeat may have waited behind log entries. So Covers also needs an index that the leader
// has confirmed since contact with it was last lost.
func (k *Leader) Covers(index uint64) bool {
	return k.Proof > 0 && k.Commit > 0 && index >= k.Proof && index >= k.Commit
}
