package transport

import (
	"runtime"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
)

// maxAhead is the largest number of bytes of commands that are sent ahead. They are sent twice, so larger ones would cost the network more
// than they save.
const maxAhead = 64 << 10

// AheadLogs is raft's log on a node. As the leader, raft first writes new entries to its own disk and then sends them to the followers,
// which write them, too. So a commit would take the time of two disk writes. AheadLogs sends the entries before the leader writes them: all
// disks write at the same time.
//
// Raft allows this (Ongaro's thesis, section 10.2.1), because the leader counts itself only after its own write. So a committed entry is
// still on the disks of a majority. If the leader stops in between, its followers have an entry that it may lack. That is as if it had
// stopped just after sending: in a later term the entry is committed or removed.
//
// After the leader's own write, raft sends the entries as always, so followers get them a second time. A follower that has them already
// answers without writing. Only that answer counts.
type AheadLogs struct {
	*logstore.Cache
	Transport *Transport
}

// StoreLogs implements raft.LogStore.
func (l *AheadLogs) StoreLogs(entries []*raft.Log) error {
	if previous, ok := l.previous(entries); ok {
		l.Transport.sendAhead(entries, previous)
	}
	return l.Cache.StoreLogs(entries)
}

// previous decides whether entries are sent ahead. If so, it returns true and the term of the entry before them. Changes of raft's members
// are not sent ahead, because a follower acts on them before they are committed.
func (l *AheadLogs) previous(entries []*raft.Log) (term uint64, ok bool) {
	size := 0
	for _, e := range entries {
		if size += len(e.Data); size > maxAhead || e.Type == raft.LogConfiguration {
			return 0, false
		}
	}
	if term := entries[0].Term; !l.Transport.inTerm(term) || len(l.Transport.led(term)) == 0 {
		return 0, false // this node is a follower, even if it once led that term
	}
	var before raft.Log
	if l.GetLog(entries[0].Index-1, &before) != nil {
		return 0, false
	}
	return before.Term, true
}

// sendAhead sends new entries of this leader to each follower. A follower whose answer to the last such message is still missing is left
// out, and so is one that lags and needs its link to catch up. A follower that lacks the entry before them refuses them.
func (t *Transport) sendAhead(entries []*raft.Log, previous uint64) {
	first := entries[0]
	for _, id := range t.led(first.Term) {
		s, ok := t.template(id, first.Term)
		if !ok || time.Since(s.progress.reached) > staleAfter || !t.beginAhead(id) {
			continue
		}
		t.wg.Go(func() {
			defer t.endAhead(id)
			req := raft.AppendEntriesRequest{
				RPCHeader: s.header, Term: first.Term, PrevLogEntry: first.Index - 1, PrevLogTerm: previous, Entries: entries,
				LeaderCommitIndex: s.commit,
			}
			_ = t.Transport.AppendEntries(id, s.target, &req, new(raft.AppendEntriesResponse)) // raft sends these entries again in any case
		})
	}
	runtime.Gosched() // so that the messages are sent before this goroutine writes to the disk
}

func (t *Transport) beginAhead(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ahead[id] {
		return false
	}
	t.ahead[id] = true
	return true
}

func (t *Transport) endAhead(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.ahead, id)
}
