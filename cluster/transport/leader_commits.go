package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/internal/util/loop"
)

// LeaderCommits is what a member of raft knows about the commits of a leader on another node.
//
// A message of the leader has the commit index of the time when it was written. After a silence, that may be long ago: TCP delivers
// buffered data, and a call that waited for its connection is sent unchanged. So messages count only together with a proof, which is an
// index that the leader confirmed when it was asked after the silence.
type LeaderCommits struct {
	Unproven chan struct{} // buffered, 1: the leader is heard and a proof is missing

	mu      sync.Mutex
	term    uint64 // of the leader
	start   uint64 // the lowest index that is known to have an entry of this term; 0 if none is known
	commit  uint64 // the leader's commit index, if that includes an entry of its own term; else 0
	proof   uint64 // the index that the leader confirmed in this term, after the last silence
	proven  bool   // proof is set
	silence uint64 // counts silences

	received time.Time // when raft last accepted a message other than a heartbeat
}

// forget discards what is known, after a silence in which the leader may have committed anything.
func (f *LeaderCommits) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.commit, f.proven = 0, false
	f.silence++
}

func (f *LeaderCommits) note(req *raft.AppendEntriesRequest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if req.Term > f.term {
		f.term, f.start, f.commit, f.proven = req.Term, 0, 0, false
	}
	if req.Term < f.term {
		return
	}
	if !isHeartbeat(req) {
		f.received = time.Now()
	}
	own := func(index, term uint64) {
		if term == f.term && index > 0 && (f.start == 0 || index < f.start) {
			f.start = index
		}
	}
	own(req.PrevLogEntry, req.PrevLogTerm)
	for _, e := range req.Entries {
		own(e.Index, e.Term)
	}
	// Before a leader has committed an entry of its own, its commit index is the one that it knew as a follower, possibly 0. From then on,
	// it is at least the index of its first entry.
	if f.start > 0 && req.LeaderCommitIndex >= f.start {
		f.commit = max(f.commit, req.LeaderCommitIndex)
	}
}

// Committed returns what the present leader is known to have committed. It returns false if nothing is proven since the leader took over,
// or since the last silence, and while only heartbeats arrive.
func (f *LeaderCommits) Committed() (uint64, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.proven || f.commit == 0 || time.Since(f.received) > staleAfter {
		return 0, false
	}
	return max(f.commit, f.proof), true
}

// AskForProof wakes proveCommits if a proof is missing.
func (f *LeaderCommits) AskForProof() {
	if _, _, missing := f.Missing(); missing {
		loop.Wake(f.Unproven)
	}
}

// Missing reports whether a proof is needed, in which term and after which silence.
func (f *LeaderCommits) Missing() (term, silence uint64, missing bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.term, f.silence, !f.proven
}

// Prove records an index that the leader confirmed. It counts only if there was neither a new term nor another silence since the question.
func (f *LeaderCommits) Prove(index, term, silence uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.term == term && f.silence == silence {
		f.proof, f.proven = index, true
	}
}
