package transport

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/internal/util/loop"
)

// How often, and how soon, a notice is sent again to a follower that has not stored the entry yet.
const (
	noticeRetries = 4
	noticeBackoff = time.Millisecond
)

// Notifier tells followers of a commit at once. Raft itself tells them with the next entry, or after its commit timeout. As soon as the
// state machine is handed a committed entry i of term T, each follower is sent
//
//	AppendEntries{Term: T, PrevLogEntry: i, PrevLogTerm: T, Entries: none, LeaderCommitIndex: i}
//
// This is safe because the leader of T could have sent the message itself. Only that leader creates entries of term T, and Transport has
// seen this node's raft send AppendEntries of term T, so this node is or was that leader. And a committed entry stays committed. If this
// node has been deposed meanwhile, the message is merely late, and raft tolerates late, repeated and reordered messages.
//
// The follower ignores an older term. Otherwise it compares its entry at i. If the entry differs, the follower refuses, and changes nothing
// that a heartbeat would not change. If it is the same, both logs agree up to i, all of which is committed, so the new commit index is
// right. Without entries the follower stores and truncates nothing. The leader uses the answer only to send again, so raft's nextIndex and
// matchIndex do not depend on it.
//
// There is one goroutine for each follower, which sends the latest index only. An idle fleet sends nothing.
type Notifier struct {
	transport *Transport
	count     func() // called for each notice

	mu      sync.Mutex
	start   func(*noticeWorker) // nil before Run has begun and after it has ended
	workers map[raft.ServerID]*noticeWorker
}

type noticeWorker struct {
	id   raft.ServerID
	wake chan struct{} // buffered, 1
	gone chan struct{} // closed when the follower is removed

	mu          sync.Mutex
	index, term uint64
}

// NewNotifier makes a Notifier. count is called for each notice.
func NewNotifier(t *Transport, count func()) *Notifier {
	return &Notifier{transport: t, workers: map[raft.ServerID]*noticeWorker{}, count: count}
}

// Committed tells the followers' goroutines that an entry is committed. It is called on every node for every batch and never blocks. It has
// an effect only on the leader of the entry's term.
func (n *Notifier) Committed(index, term uint64) {
	followers := n.transport.led(term)
	for _, id := range followers {
		w := n.worker(id)
		w.mu.Lock()
		w.index, w.term = index, term
		w.mu.Unlock()
		loop.Wake(w.wake)
	}
	if len(followers) > 0 {
		runtime.Gosched() // so that the notices are sent before the caller applies the entry
	}
}

func (n *Notifier) worker(id raft.ServerID) *noticeWorker {
	n.mu.Lock()
	defer n.mu.Unlock()
	w := n.workers[id]
	if w == nil {
		w = &noticeWorker{id: id, wake: make(chan struct{}, 1), gone: make(chan struct{})}
		n.workers[id] = w
		if n.start != nil {
			n.start(w)
		}
	}
	return w
}

// Remove ends the goroutine of a follower to which raft no longer replicates.
func (n *Notifier) Remove(id raft.ServerID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if w := n.workers[id]; w != nil {
		close(w.gone)
		delete(n.workers, id)
	}
}

// Run sends notices until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	n.mu.Lock()
	n.start = func(w *noticeWorker) { wg.Go(func() { n.serve(ctx, w) }) }
	for _, w := range n.workers {
		n.start(w)
	}
	n.mu.Unlock()
	<-ctx.Done()
	n.mu.Lock()
	n.start = nil
	n.mu.Unlock()
}

func (n *Notifier) serve(ctx context.Context, w *noticeWorker) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.gone:
			return
		case <-w.wake:
			n.send(ctx, w.id, w)
		}
	}
}

func (n *Notifier) send(ctx context.Context, id raft.ServerID, w *noticeWorker) {
	for try := range noticeRetries {
		w.mu.Lock()
		index, term := w.index, w.term
		w.mu.Unlock()
		// A template of this term exists only if this node led the term. Only the leader of a term creates entries of that term, so the
		// entry is this node's own.
		s, ok := n.transport.template(id, term)
		if !ok || s.commit >= index {
			return
		}
		req := raft.AppendEntriesRequest{
			RPCHeader: s.header, Term: term,
			PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index,
		}
		var resp raft.AppendEntriesResponse
		n.count()
		if err := n.transport.Transport.AppendEntries(id, s.target, &req, &resp); err != nil {
			return // raft's own heartbeats deal with a peer that is away
		}
		if resp.Success || resp.Term > term || resp.LastLog >= index {
			return
		}
		// The follower has not stored the entry yet. If it remains behind, raft's own commit timeout tells it.
		if !loop.Sleep(ctx, noticeBackoff<<try) {
			return
		}
	}
}
