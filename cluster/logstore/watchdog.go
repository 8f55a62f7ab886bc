package logstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// snapshotTimes is how many times longer a call that moves a whole snapshot may take.
	snapshotTimes = 12
	// ticks is the number of checks within the time that a call may take.
	ticks = 5
	// lately is how long the slowest call is remembered.
	lately = time.Minute
)

// watchdog stands between raft and its disk. The first failure of a call is final, and every later call fails with it. Linux drops the
// dirty pages after a failed fdatasync, so the next one succeeds: bbolt and raft would go on although the log on the disk has a hole.
//
// A call that does not return counts as a failure, too. Raft's heartbeats do not touch the disk, so nobody would depose a leader whose disk
// hangs.
type watchdog struct {
	path  string        // path of the store, for messages
	limit time.Duration // of a call
	fatal func(error)

	armed   atomic.Bool // a failure ends the process
	failure atomic.Pointer[error]

	mu    sync.Mutex
	next  uint64
	calls map[uint64]call
	// ran is the time in which this process was seen to run. It hardly advances while the whole process waits for a processor, which must
	// not count as a hanging disk.
	ran time.Duration
	// worst is the duration of the slowest call that ended lately, and worstAt its end, measured by ran.
	worst, worstAt time.Duration
}

type call struct {
	what  string
	began time.Time
	since time.Duration // measured by watchdog.ran
	limit time.Duration
}

// took returns how long the call has taken. ran is the value of watchdog.ran, which stands still while the process is paused. But it
// advances only once per tick, so a short call can seem to have taken a whole tick. The wall clock is exact, but also counts pauses. So
// took returns the smaller of the two.
func (c call) took(ran time.Duration) time.Duration {
	return min(ran-c.since, time.Since(c.began))
}

func newWatchdog(path string, limit time.Duration, fatal func(error)) *watchdog {
	return &watchdog{path: path, limit: limit, fatal: fatal, calls: map[uint64]call{}}
}

// err is the first failure, which is final; nil if there was none.
func (w *watchdog) err() error {
	if p := w.failure.Load(); p != nil {
		return *p
	}
	return nil
}

func (w *watchdog) arm() {
	w.armed.Store(true)
	if err := w.err(); err != nil {
		w.fatal(err)
	}
}

func (w *watchdog) fail(err error) error {
	if !w.failure.CompareAndSwap(nil, &err) {
		return w.err()
	}
	if w.armed.Load() {
		w.fatal(err)
	}
	return err
}

// do runs a call that may take the given multiple of the limit. A missing key or entry is not a failure.
func (w *watchdog) do(what string, times int, run func() error) error {
	if err := w.err(); err != nil {
		return err
	}
	w.mu.Lock()
	id := w.next
	w.next++
	w.calls[id] = call{what: what, began: time.Now(), since: w.ran, limit: time.Duration(times) * w.limit}
	w.mu.Unlock()

	err := run()

	w.mu.Lock()
	if took := w.calls[id].took(w.ran); took >= w.worst || w.ran-w.worstAt > lately {
		w.worst, w.worstAt = took, w.ran
	}
	delete(w.calls, id)
	w.mu.Unlock()
	switch {
	case err == nil, errors.Is(err, raft.ErrLogNotFound), errors.Is(err, io.EOF), notFound(err):
		return err
	}
	return w.fail(fmt.Errorf("store %s: %s failed, its content can no longer be trusted: %w", w.path, what, err))
}

// get is like do, for a call that returns a value.
func get[T any](w *watchdog, what string, times int, run func() (T, error)) (v T, err error) {
	err = w.do(what, times, func() (e error) { v, e = run(); return })
	return v, err
}

// watch reports a call that does not return, until ctx ends.
func (w *watchdog) watch(ctx context.Context) {
	last := time.Now()
	for loop.Sleep(ctx, w.limit/ticks) {
		now := time.Now()
		c, stuck := w.passed(now.Sub(last))
		last = now
		if stuck > 0 {
			_ = w.fail(fmt.Errorf("store %s: %s has not returned for %s: the disk hangs", w.path, c.what, stuck.Round(time.Millisecond)))
			return
		}
	}
}

// passed adds d to ran, but at most one tick. It returns a call that takes too long with its duration, which is 0 if there is no such call.
func (w *watchdog) passed(d time.Duration) (call, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ran += min(d, w.limit/ticks)
	for _, c := range w.calls {
		if took := w.ran - c.since; took > c.limit {
			return c, took
		}
	}
	return call{}, 0
}

func (w *watchdog) slowest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var d time.Duration
	if w.ran-w.worstAt <= lately {
		d = w.worst
	}
	for _, c := range w.calls {
		d = max(d, c.took(w.ran))
	}
	return d
}
