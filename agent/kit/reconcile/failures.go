package reconcile

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	defaultRetry = time.Second
	longestRetry = 30 * time.Second
	logEvery     = time.Minute
	// A loop is reported once it has failed for problemAfter, and in problemRounds rounds, without a success.
	problemAfter  = time.Minute
	problemRounds = 3
)

// tracker turns the results of one loop's rounds into backoff, log lines and reports to the Monitor.
type tracker struct {
	registration
	loop     *Loop
	backoff  loop.Backoff
	failures int       // since the last success
	since    time.Time // of the first of these failures
	logged   time.Time // when a failure was last logged
}

func newTracker(ctx context.Context, l *Loop) *tracker {
	first := cmp.Or(l.Retry, defaultRetry)
	return &tracker{registration: registrationOf(ctx), loop: l, backoff: loop.Backoff{First: first, Longest: max(first, longestRetry)}}
}

// record takes the result of a round, and returns the delay before its retry, or Idle after a success.
func (t *tracker) record(err error) time.Duration {
	node := t.loop.Node
	switch {
	case err == nil:
		t.count("ok")
		if t.failures > 0 && !t.logged.Before(t.since) {
			node.Log.Info("a loop has recovered", "loop", t.name, "failures", t.failures)
		}
		t.clear()
		return Idle
	case node.Doubt != nil && node.Doubt() != "": // the node has a problem that names the cause
		t.clear()
		t.log(err)
	case isTransient(err):
		node.Log.Debug("a round of a loop is deferred", "loop", t.name, "err", err)
	default:
		t.fail(err)
		return t.backoff.Next()
	}
	t.count("deferred")
	return t.backoff.First // no backoff, so that the work resumes as soon as the fleet does
}

func (t *tracker) fail(err error) {
	t.count("failed")
	if t.failures == 0 {
		t.since = time.Now()
	}
	t.failures++
	t.log(err)
	if t.failures >= problemRounds && time.Since(t.since) >= problemAfter && !t.loop.OwnProblem {
		t.monitor.failing.Store(t.registration, err.Error())
	}
}

func (t *tracker) log(err error) {
	if time.Since(t.logged) >= logEvery {
		t.logged = time.Now()
		t.loop.Node.Log.Warn("a loop has failed; trying again", "loop", t.name, "err", err)
	}
}

func (t *tracker) clear() {
	if t.failures > 0 {
		t.monitor.failing.Delete(t.registration)
	}
	t.failures = 0
	t.backoff.Reset()
}

// isTransient reports whether an error comes only from an election, a concurrent write or an unfinished upgrade. A round joins the errors
// of its items, and a conflict on one item must not hide the lasting failure of another.
func isTransient(err error) bool {
	if errors.Is(err, fsm.ErrUnavailable) || errors.Is(err, fsm.ErrUnknown) {
		return true
	}
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !isTransient(part) })
	}
	refused, ok := errors.AsType[*fsm.Error](err)
	return ok && (refused.Code == fsm.CodeRevision || refused.Code == fsm.CodeUpgrade)
}
