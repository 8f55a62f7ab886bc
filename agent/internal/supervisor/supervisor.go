// Package supervisor runs features so that none of their failures stops the agent or another feature. See DESIGN.md.
package supervisor

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	firstBackoff, longestBackoff = time.Second, 30 * time.Second

	maxFailures    = 5                // the failure with this number leads to quarantine
	healthyAfter   = 10 * time.Minute // a feature that has run for so long starts with no failures again
	quarantineTime = 15 * time.Minute
)

// The reasons for which a feature's loops do not run. Each continues "the feature NAME".
const (
	offDisabled    = "is turned off by node.disabled_features"
	offSafeMode    = "is off in safe mode"
	offQuarantined = "is quarantined after repeated failures"
	offRestarting  = "is restarting after a failure"
)

// Runner works until its context ends.
type Runner = func(context.Context) error

// Options connect a feature with its node.
type Options struct {
	Node  feature.Node
	Loops *reconcile.Monitor
	// AsLeader returns a function that runs a loop whenever this node is the leader.
	AsLeader func(Runner) Runner
	Disabled bool
	// SafeUntil is the end of the agent's safe mode; zero if it is not in safe mode.
	SafeUntil time.Time
}

// Feature is a supervised feature. It replaces the feature's instance after each failure.
type Feature struct {
	def  feature.Feature
	opts Options
	// shape says which parts the feature has. Only its stateless callbacks are called.
	shape        feature.Parts
	stores       []*filestore.Store // shared by all instances, like tables
	restrictions []*restriction     // set by Enforcing
	current      atomic.Pointer[instance]

	mu      sync.Mutex
	tables  map[string]feature.Table
	history history
}

// history is what the supervisor remembers of a feature's failures.
type history struct {
	failures    int
	last        *supervise.FailureError
	lastAt      time.Time
	restartAt   time.Time
	quarantined bool // until restartAt
}

// New creates the first instance of a feature. It starts nothing: the caller runs Run, RunLoops and the results of Enforcing.
func New(ctx context.Context, def feature.Feature, o Options) *Feature {
	f := &Feature{def: def, opts: o, tables: map[string]feature.Table{}}
	first := f.newInstance(ctx)
	f.shape = first.parts
	if first.scope.Err() != nil {
		f.shape = def.New(feature.Node{}) // reads no state, and each build's tests call it
	}
	f.stores = f.sharedStores() //nolint:contextcheck // callbacks without a context have their own deadlines
	f.install(first)            //nolint:contextcheck // callbacks without a context have their own deadlines
	return f
}

// Run replaces failed instances, and saves the feature's restrictions for the next boot, until ctx ends.
func (f *Feature) Run(ctx context.Context) error {
	for {
		i := f.current.Load()
		stopSaving := i.start(ctx, i.savers())
		activeSince := f.awaitFailure(ctx, i)
		stopSaving(diskTime)
		i.scope.Close()
		i.metrics.unregisterAll()
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the agent stops
		}
		backoff := f.noteFailure(i.scope.Failure(), activeSince)
		// Restrictions need the next instance at once. But if this one has failed even without its loops, the next one probably will too.
		if activeSince.IsZero() && !loop.Sleep(ctx, backoff) {
			return nil
		}
		f.install(f.newInstance(ctx)) //nolint:contextcheck // callbacks without a context have their own deadlines
	}
}

// install makes an instance the current one.
func (f *Feature) install(i *instance) {
	for n, s := range i.parts.Stores {
		s.Attach(f.stores[n], i.limitsOf(s.Spec()), i.scope.Err)
	}
	f.openRestrictions(i)
	why, _ := f.off()
	i.scope.SetOff(why)
	if old := f.current.Swap(i); old != nil {
		close(old.replaced)
	}
}

// off returns why the feature's loops must not run now, "" if they may. recheck fires when that may have changed.
func (f *Feature) off() (why string, recheck <-chan time.Time) {
	switch h, now := f.past(), time.Now(); {
	case f.opts.Disabled:
		return offDisabled, nil
	case now.Before(f.opts.SafeUntil):
		return offSafeMode, time.After(f.opts.SafeUntil.Sub(now))
	case !now.Before(h.restartAt):
		return "", nil
	case h.quarantined:
		return offQuarantined, time.After(h.restartAt.Sub(now))
	default:
		return offRestarting, time.After(h.restartAt.Sub(now))
	}
}

// awaitFailure activates an instance when that is due, and returns when it fails or ctx ends. activeSince is zero if it stayed in standby.
func (f *Feature) awaitFailure(ctx context.Context, i *instance) (activeSince time.Time) {
	for ctx.Err() == nil && i.scope.Err() == nil {
		why, recheck := f.off()
		i.scope.SetOff(why)
		if why == "" {
			activeSince = time.Now()
			close(i.activated)
		}
		select {
		case <-recheck:
		case <-i.scope.Done():
		case <-ctx.Done():
		}
	}
	return activeSince
}

// noteFailure decides when the feature's loops start again, and returns the backoff.
func (f *Feature) noteFailure(cause *supervise.FailureError, activeSince time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	h, now := &f.history, time.Now()
	healthy := now.Sub(cmp.Or(activeSince, h.lastAt)) >= healthyAfter
	if healthy && !now.Before(h.restartAt) {
		h.failures = 0
	}
	h.last, h.lastAt = cause, now
	if isRequest(cause.Where) { // does not count, or one customer could have the feature quarantined for all
		if !now.Before(h.restartAt) {
			h.restartAt, h.quarantined = now.Add(firstBackoff), false
		}
		return firstBackoff
	}
	backoff := loop.Doubled(firstBackoff, h.failures, longestBackoff)
	h.failures++
	h.restartAt, h.quarantined = now.Add(backoff), h.failures >= maxFailures
	if h.quarantined {
		h.restartAt = now.Add(quarantineTime)
	}
	return backoff
}

func (f *Feature) past() history {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.history
}
