package transport

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errDeposed = errors.New("leadership ended")

// inTerm reports whether raft is still in a term. Ask it after reading from raft what is to be sent as the leader of that term.
//
// Raft's goroutines that replicate outlive the leadership. They may read entries and a commit index that a later leader has given this
// node, and send them under the old term (raft pull request 783). Raft raises its term before it accepts anything from that leader. So if
// the term is unchanged, all that was read before is this leader's own.
func (t *Transport) inTerm(term uint64) bool {
	r := t.Raft.Load()
	return r != nil && r.CurrentTerm() == term
}

// provenCommit returns how far a follower that accepts a message may commit: the message proves nothing about entries after its last one.
// Raft would commit up to the end of the follower's log, which may have stale entries of an earlier leader (raft pull request 734).
//
// The follower applies this limit, not the leader, because LeaderCommits needs the leader's real commit index.
func provenCommit(req *raft.AppendEntriesRequest) uint64 {
	return min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
}
