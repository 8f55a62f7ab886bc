package schedule

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// maxPause is the longest pause between two steps while a block waits for its start or end.
	maxPause   = 200 * time.Millisecond
	stalePause = 10 * time.Millisecond // after a proposal that changed nothing

	// leaderTimeout is how long a node goes without a leader before it starts pending blocks by its own clock. After a start of the agent
	// it waits for firstLeaderTimeout: its state may be old, and it usually finds the leader within moments.
	leaderTimeout      = 2 * time.Second
	firstLeaderTimeout = 5 * time.Second
)

// Scheduler starts and ends blocks at their due times.
//
// The leader proposes a FireBlock for each block that is due by the fleet's Clock, and measures that clock before each wave. A single
// wrong clock, even the leader's own, can neither end a block early nor delay all others. The state accepts each FireBlock once, so a new
// leader simply continues.
//
// A node without a leader starts pending blocks, which are already in the replicated state, by its own clock and only in its own kernel. It
// never ends a block.
type Scheduler struct {
	Options
	fired prometheus.Counter
	delay prometheus.Histogram

	began     time.Time
	restUntil time.Time            // no proposal before this time
	mine      map[string]time.Time // start times of the blocks that this node has started without a leader, by id
}

// Options has the parts of the node that a Scheduler needs.
type Options struct {
	Node    string
	Store   *fsm.Store
	Status  func() fsm.Status
	Clock   *Clock
	Propose func(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// Started receives the ids of the pending blocks that this node has started without a leader. Run calls it, and waits for it.
	Started func(ids map[string]struct{})
	// Enforced returns the log index up to which this node's kernel has all blocks and lists.
	Enforced func() uint64
	// WaitEnforced blocks until this node's kernel has the blocks of a log index, or ctx ends. It does not wait for lists.
	WaitEnforced func(ctx context.Context, index uint64) error
	// Elements returns how many elements a block has in this node's kernel while it is in force.
	Elements func(*fsm.Block) int
	Registry prometheus.Registerer
	Logger   *slog.Logger
}

// New returns a Scheduler that is not running yet.
func New(o Options) *Scheduler {
	to := promauto.With(o.Registry)
	return &Scheduler{
		Options: o,
		fired: to.NewCounter(prometheus.CounterOpts{Name: "palisade_fired_total",
			Help: "Blocks that this node, as leader, started or ended at their due time."}),
		delay: to.NewHistogram(prometheus.HistogramOpts{
			Name: "palisade_fire_lateness_seconds", Help: "Time from a block's due time to the commit of its start or end.",
			Buckets: prometheus.ExponentialBuckets(1e-3, 2, 16),
		}),
	}
}

// Run starts and ends blocks until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	s.began = time.Now()
	changed := make(chan struct{}, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	w := s.Store.Watch(s.Store.View().Index()) // before the first step, or a change right after that would wake nobody
	wg.Go(func() {
		for {
			if _, _, err := w.Next(ctx); err != nil && !errors.Is(err, fsm.ErrCompacted) {
				return
			}
			loop.Wake(changed)
		}
	})
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-timer.C:
		}
		timer.Reset(s.step(ctx))
	}
}

// step starts or ends what is due, and returns the pause before the next step.
func (s *Scheduler) step(ctx context.Context) time.Duration {
	v, st := s.Store.View(), s.Status()
	leads, idle := st.Leader == s.Node && st.Quorum, v.CountDue() == 0 && len(s.mine) == 0
	if idle && !leads {
		return time.Hour // a change of the state ends the pause
	}
	s.startAlone(v, st, time.Now())
	if !leads {
		return maxPause
	}
	if wait := time.Until(s.restUntil); wait > 0 {
		return wait
	}
	if !s.Clock.fresh(measureInterval) && !s.Clock.Measure(ctx, time.Time{}) && !idle {
		return maxPause
	}
	if idle {
		return measureInterval // so that a command can be stamped without waiting for the clocks
	}
	for b := range v.Due() {
		if wait := s.Clock.Until(b.Due()); wait > 0 {
			return min(wait, maxPause)
		}
		return s.fire(ctx, v, b.Due())
	}
	return maxPause // nothing is due; this node only waits until its kernel has the blocks that it started without a leader
}

// fire proposes to start or end the blocks that are due by the fleet's clock. first is when the first of them is due.
func (s *Scheduler) fire(ctx context.Context, v *fsm.View, first time.Time) time.Duration {
	if !s.Clock.Measure(ctx, first) {
		return maxPause
	}
	w := wave{Scheduler: s, first: first, at: s.Clock.Now(), measured: time.Now()}
	if first.After(w.at) {
		return time.Millisecond // the other voters' clocks have not reached the time yet
	}
	w.run(ctx, v)
	if w.count > 0 {
		late := s.Clock.Now().Sub(first).Round(time.Microsecond)
		s.Logger.Info("started or ended blocks that were due", "blocks", w.count, "index", w.index, "late", late)
	}
	if w.err != nil {
		if ctx.Err() == nil {
			s.Logger.Warn("can't start or end what is due; trying again", "err", w.err)
		}
		return s.rest(maxPause)
	}
	if w.count == 0 {
		return s.rest(stalePause)
	}
	return 0
}

// rest prevents proposals for d. Even a proposal without effect adds a log entry, which would wake Run at once.
func (s *Scheduler) rest(d time.Duration) time.Duration {
	s.restUntil = time.Now().Add(d)
	return d
}

// startAlone starts pending blocks that are due while there is no leader. They stay in force until the state decides about them, even if
// this node's clock is set back.
func (s *Scheduler) startAlone(v *fsm.View, st fsm.Status, now time.Time) {
	lastContact, timeout := st.LastContact, leaderTimeout
	if lastContact.Before(s.began) {
		lastContact, timeout = s.began, firstLeaderTimeout
	}
	mine := map[string]time.Time{}
	for id, start := range s.mine {
		b, ok := v.Block(id)
		switch {
		case !ok:
		case b.State != fsm.BlockPending:
			// The state has decided, but the kernel may still be at an older log index, where the block is pending. Without the entry in
			// mine, packets of the target would pass until the kernel has reached the new index.
			if s.Enforced() < b.Index {
				mine[id] = start
			}
		case !b.StartsAt.After(start) || !b.StartsAt.After(now): // the start was not postponed to a future time
			mine[id] = b.StartsAt
		}
	}
	if !st.Quorum && now.Sub(lastContact) >= timeout {
		for b := range v.Due() {
			if b.Due().After(now) {
				break
			}
			if b.State == fsm.BlockPending {
				mine[b.ID] = b.StartsAt
			}
		}
	}
	if maps.Equal(mine, s.mine) {
		return
	}
	ids := map[string]struct{}{}
	for id := range mine {
		ids[id] = struct{}{}
		if _, known := s.mine[id]; !known {
			s.Logger.Warn("there is no leader: starting a pending block by this node's clock", "block", id)
		}
	}
	s.mine = mine
	s.Started(ids)
}
