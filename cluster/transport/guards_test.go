package transport

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// TestAFollowerCommitsOnlyWhatTheMessageCovers: entry 3 of n1 was never committed, and the new leader has committed another one. Its
// message ends before that index, because raft chooses the last entry to send before it reads the commit index (raft pull request 734).
func TestAFollowerCommitsOnlyWhatTheMessageCovers(t *testing.T) {
	kept := command(2, 1, "kept")
	for name, short := range map[string]raft.AppendEntriesRequest{
		"no entries":    {Term: 2, PrevLogEntry: 2, PrevLogTerm: 1, LeaderCommitIndex: 3},
		"known entries": {Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{kept}, LeaderCommitIndex: 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, peers := startScripted(t)
				peers.send(t, "n2", raft.AppendEntriesRequest{
					Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{kept, command(3, 1, "stale")},
				})
				if !peers.send(t, "n3", short) || n.CommitIndex() != 2 {
					t.Errorf("the commit index is %d, want 2", n.CommitIndex())
				}
				peers.send(t, "n3", raft.AppendEntriesRequest{
					Term: 2, PrevLogEntry: 2, PrevLogTerm: 1, Entries: []*raft.Log{command(3, 2, "new")}, LeaderCommitIndex: 9,
				})
				if got := fmt.Sprintf("%s", n.applied.Logs()); got != "[kept new]" {
					t.Errorf("n1 has applied %s", got)
				}
				term, silence, _ := n.transport.Commits.Missing()
				n.transport.Commits.Prove(3, term, silence)
				if index, _ := n.transport.Commits.Committed(); index != 9 {
					t.Errorf("n1 believes that the leader has committed up to %d, want 9", index)
				}
			})
		})
	}
}

// TestANoticeFollowsAMessageThatEndsBeforeTheCommit: such a message has the commit index, but the follower can't use it.
func TestANoticeFollowsAMessageThatEndsBeforeTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers := startScripted(t)
		peers.elect(n)
		must(t, n.Apply([]byte("entry 3"), 0).Error())
		synctest.Wait()
		short := raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 3}
		// Replaces what raft has sent, which depends on the order of its goroutines.
		n.transport.Remove("n2")
		n.transport.Restore("n2")
		must(t, n.transport.AppendEntries("n2", "n2", &short, new(raft.AppendEntriesResponse)))
		notices := 0
		NewNotifier(n.transport, func() { notices++ }).send(t.Context(), "n2", &noticeWorker{index: 3, term: 2})
		if notices != 1 {
			t.Errorf("%d notices, want 1", notices)
		}
	})
}

func noEntryOfALaterTerm(t *testing.T, peers *scriptedNet) {
	t.Helper()
	for _, req := range peers.appends() {
		for _, e := range req.Entries {
			if e.Term > req.Term {
				t.Errorf("a message of term %d has the entry %q of term %d", req.Term, e.Data, e.Term)
			}
		}
	}
}

// TestADeposedLeaderSendsNothingOfItsSuccessor: the goroutines that replicate for term 2 read entry 3 after the next leader has replaced
// it. A follower in term 2 would accept it, and n1 would count that as a copy of its own entry (raft pull request 783).
func TestADeposedLeaderSendsNothingOfItsSuccessor(t *testing.T) {
	for name, noPipeline := range map[string]bool{"pipeline": false, "single calls": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, peers := startScripted(t)
				peers.noPipeline.Store(noPipeline)
				peers.elect(n)
				n.reading.hold(2)
				n.Apply([]byte("old"), 0)
				synctest.Wait()
				if !peers.send(t, "n2", raft.AppendEntriesRequest{
					Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, Entries: []*raft.Log{command(3, 3, "new")}, LeaderCommitIndex: 3,
				}) {
					t.Error("n1 refuses the new leader")
				}
				n.reading.release(t)
				noEntryOfALaterTerm(t, peers)
			})
		})
	}
}

// TestAFormerLeaderSendsNothingAhead: n1 loses its entry of term 2 to one leader, and gets it back from the next, with a later entry.
func TestAFormerLeaderSendsNothingAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers := startScripted(t)
		peers.elect(n)
		n.reading.hold(2) // so that entry 3 is not committed
		n.Apply([]byte("old"), 0)
		synctest.Wait()
		peers.send(t, "n2", raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, Entries: []*raft.Log{command(3, 3, "lost")}})
		if !peers.send(t, "n3", raft.AppendEntriesRequest{
			Term: 4, PrevLogEntry: 2, PrevLogTerm: 2, Entries: []*raft.Log{command(3, 2, "old"), command(4, 4, "new")},
		}) {
			t.Error("n1 refuses the new leader")
		}
		noEntryOfALaterTerm(t, peers)
		n.reading.release(t)
	})
}

// TestADeposedLeaderSendsNoSnapshot: the snapshot may have entries of later terms.
func TestADeposedLeaderSendsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers := startScripted(t)
		peers.elect(n)
		peers.heartbeat("n2", 3)
		err := n.transport.InstallSnapshot("n3", "n3", &raft.InstallSnapshotRequest{Term: 2}, new(raft.InstallSnapshotResponse), nil)
		if !errors.Is(err, errDeposed) {
			t.Errorf("InstallSnapshot: %v", err)
		}
	})
}
