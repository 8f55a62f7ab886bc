package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/internal/util/loop"
)

// leaderTerm is a term in which this node leads and accepts writes.
type leaderTerm struct {
	term  uint64
	since time.Time
}

// leadership tracks whether this node leads. A new leader accepts writes only after raft's barrier, which returns once everything that
// earlier leaders committed is applied here.
type leadership struct {
	c      *Cluster
	notify chan bool

	mu      sync.Mutex
	claim   uint64 // counts gains and losses of leadership, so that a late barrier does not count for a later term
	now     *leaderTerm
	ended   time.Time     // when the last term ended
	leads   bool          // raft says that this node leads
	idle    time.Duration // how long this leader has committed nothing, while it tries to
	changed chan struct{} // see change
}

func newLeadership(c *Cluster) *leadership {
	return &leadership{c: c, notify: make(chan bool, 1), changed: make(chan struct{})}
}

// change returns a channel that is closed when this node begins or ceases to accept writes.
func (t *leadership) change() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

// wake notifies all goroutines that wait for this node to gain or lose the leadership. The caller holds mu.
func (t *leadership) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
	t.c.leading.set(t.now != nil)
}

// run follows raft's notifications until ctx ends. It never blocks on anything else, because raft blocks while a notification is not taken.
func (t *leadership) run(ctx context.Context, run *running) {
	r := run.raft
	var barriers sync.WaitGroup
	defer barriers.Wait()
	for {
		select {
		case <-ctx.Done():
			t.revoke()
			return
		case leads := <-t.notify:
			if !leads {
				t.revoke()
				continue
			}
			t.mu.Lock()
			t.claim++
			claim := t.claim
			t.leads = true
			t.mu.Unlock()
			t.c.log.Info("elected leader, waiting for the barrier", "term", r.CurrentTerm())
			barriers.Go(func() { t.establish(run, claim) })
		}
	}
}

func (t *leadership) establish(run *running, claim uint64) {
	if !t.c.awaitGreeted() {
		return
	}
	r := run.raft
	for {
		term := r.CurrentTerm()
		err := run.barrier()
		t.mu.Lock()
		if t.claim != claim {
			t.mu.Unlock()
			return
		}
		if err == nil {
			t.now = &leaderTerm{term: term, since: time.Now()}
			t.wake()
			t.mu.Unlock()
			run.tellBarrier(term)
			t.c.publishProgress(run)
			t.c.log.Info("leadership established, writes are accepted", "term", term)
			return
		}
		t.mu.Unlock()
		t.c.log.Warn("the leader's barrier failed", "err", err)
		if !loop.Sleep(t.c.stopping, 100*time.Millisecond) {
			return
		}
	}
}

// tellBarrier tells followers at once that the new leader has committed its barrier. Until then they can't tell whether they are up to
// date. A leader may announce only entries of its own term (see transport.Notifier), so tellBarrier first reads the term of the last
// committed entry from the log.
func (r *running) tellBarrier(term uint64) {
	index := r.raft.CommitIndex()
	var l raft.Log
	if err := r.logs.GetLog(index, &l); err == nil && l.Term == term {
		r.notifier.Committed(index, term)
	}
}

func (t *leadership) revoke() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.claim++
	t.leads = false
	if t.now != nil {
		t.ended = time.Now()
		t.c.log.Info("leadership ended", "term", t.now.term, "after", time.Since(t.now.since).Round(time.Millisecond))
		t.now = nil
		t.wake()
	}
}

// current is the present term, nil while this node does not lead or has not passed its barrier.
func (t *leadership) current() *leaderTerm {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.now
}

// watch ends the process if raft says that this node leads, but the node can't commit anything. Followers answer heartbeats even if their
// disks hang, so no other node would depose this leader. If nothing was committed for some seconds, watch proposes a barrier to find out
// whether a commit is possible.
//
// It counts its own ticks instead of reading the clock, so a pause of the process costs one tick however long it is.
func (t *leadership) watch(ctx context.Context, run *running) {
	const probeAfter, reportAfter, exitAfter = 4, 7, 10 // ticks
	r, tick := run.raft, t.c.timing.StuckLead/exitAfter
	var probes sync.WaitGroup
	defer probes.Wait()
	var probing atomic.Bool
	var lastCommit, lastClaim uint64
	var quiet, stuck int // ticks without a commit, and those of them in which an entry waited for one
	for loop.Sleep(ctx, tick) {
		t.mu.Lock()
		leads, claim := t.leads, t.claim
		t.mu.Unlock()
		commit := r.CommitIndex()
		if !leads || claim != lastClaim || commit != lastCommit || run.transport.Installing.Load() > 0 {
			lastCommit, lastClaim, quiet, stuck = commit, claim, 0, 0
			t.stalled(0)
			continue
		}
		quiet++
		if quiet > probeAfter || r.LastIndex() > commit {
			stuck++
		}
		if stuck >= reportAfter {
			t.stalled(time.Duration(stuck) * tick)
		}
		if stuck >= exitAfter {
			t.c.fatal(fmt.Errorf("this node leads in term %d but has committed nothing for %s", r.CurrentTerm(), t.stall()))
			return
		}
		if quiet >= probeAfter && !probing.Swap(true) {
			probes.Go(func() {
				_ = run.barrier() // a success shows in the commit index
				probing.Store(false)
			})
		}
	}
}

func (t *leadership) stalled(idle time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.idle = idle
}

// stall returns how long this node has led without a commit although it tried.
func (t *leadership) stall() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.idle
}
