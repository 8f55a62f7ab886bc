package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft's heartbeats are small, have no commit index, and use a connection of their own. They still pass when the log does not, so both ends
// judge replication by the other messages. An idle leader sends one of those every 1-2 s.
const (
	// staleAfter is how long a follower trusts the last commit index that it has received.
	staleAfter = 5 * time.Second
	// laggingAfter is how long a follower may lack committed entries before its leader no longer counts on it.
	laggingAfter = 15 * time.Second
)

// progress measures whether a follower keeps up. Under load it may never have the newest entry, so it is given a goal, the commit index of
// one moment, and the next goal when it has reached that one.
type progress struct {
	goal    uint64    // 0 until the next message sets one
	reached time.Time // when the last goal was reached, or replication began
}

// acknowledged records that a follower has accepted a message.
func (t *Transport) acknowledged(id raft.ServerID, req *raft.AppendEntriesRequest) {
	if isHeartbeat(req) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	stored := req.PrevLogEntry + uint64(len(req.Entries))
	if s := t.sent[id]; s != nil && s.term == req.Term && stored >= s.progress.goal {
		s.progress = progress{reached: time.Now()}
	}
}

// KeptUp is like Answered, but for a follower that lags behind the log it returns when the follower was last up to date.
func (t *Transport) KeptUp(id raft.ServerID) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sent[id]; s != nil && time.Since(s.progress.reached) > laggingAfter {
		return s.progress.reached
	}
	return t.answers[id]
}

// LastReplicated is like LastContact, but while only heartbeats arrive it returns when the leader's log last did.
func (t *Transport) LastReplicated() time.Time {
	t.Commits.mu.Lock()
	defer t.Commits.mu.Unlock()
	if time.Since(t.Commits.received) > staleAfter {
		return t.Commits.received
	}
	return t.LastContact()
}
