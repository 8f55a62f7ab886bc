// Package receipts asks the members of the fleet for their reports, and concludes from them where a block is in force. It knows nothing of
// requests and callers.
package receipts

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Backend is what a Tracker needs from its node. api.Backend describes the methods.
type Backend interface {
	View() *fsm.View
	Members() []fsm.Member
	Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
}

// Options configure a Tracker.
type Options struct {
	Backend    Backend
	Now        func() time.Time
	AskTimeout time.Duration   // how long Ask waits for answers on a LAN
	Closing    <-chan struct{} // once it is closed, answers are no longer waited for
	Background *sync.WaitGroup // counts calls to members, which can outlive Ask and Gather
}

// Tracker asks members and remembers their last reports. It is safe for concurrent use.
type Tracker struct {
	opts  Options
	began time.Time
	lifts lateLifts

	mu        sync.Mutex
	last      map[string]Progress // by member, also of those that do not answer now
	refreshes map[string]refresh  // by member
}

// NewTracker returns a tracker that has heard from no member yet.
func NewTracker(o Options) *Tracker {
	return &Tracker{opts: o, began: o.Now(), last: map[string]Progress{}, refreshes: map[string]refresh{}}
}

// Progress has the log indexes that a member last reported.
type Progress struct {
	Applied, Enforced uint64
	blocks            uint64    // like Enforced, but without lists
	at                time.Time // by this node's clock; zero if the member never answered
	timedOut          time.Time // when it last failed to answer a read; zero if it has answered since
}

// remember stores the progress in a member's report, unless a later one is known.
func (t *Tracker) remember(member string, r *fsm.Report, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last := t.last[member]; !now.Before(last.at) {
		t.last[member] = Progress{Applied: r.Applied, Enforced: r.Enforced, blocks: max(r.EnforcedBlocks, r.Enforced), at: now}
	}
}

func (t *Tracker) noteTimeout(member string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.last[member]
	last.timedOut = time.Now()
	t.last[member] = last
}

// forgetRetired deletes what is known about nodes other than the given members.
func (t *Tracker) forgetRetired(members []fsm.Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.last) <= len(members) {
		return
	}
	for id := range t.last {
		if !slices.ContainsFunc(members, func(m fsm.Member) bool { return m.ID == id }) {
			delete(t.last, id)
			delete(t.refreshes, id)
		}
	}
}

// ProgressOf returns what a member last reported, or the zero value if it has never answered.
func (t *Tracker) ProgressOf(member string) Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last[member]
}

// LowestEnforced returns the lowest log index in the kernels of the members that have ever answered.
func (t *Tracker) LowestEnforced(members iter.Seq[string]) (index uint64) {
	first := true
	for id := range members {
		if last := t.ProgressOf(id); !last.at.IsZero() && (first || last.Enforced < index) {
			index, first = last.Enforced, false
		}
	}
	return index
}
