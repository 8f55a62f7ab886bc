// Package retry runs named tasks in the background, so that a VM that waits for another node delays no other VM.
package retry

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/supervise"
)

// Tasks are things to do for a VM that need other nodes and are tried until they succeed.
type Tasks struct {
	log     *slog.Logger
	warning string // what the log says when a task fails

	mu   sync.Mutex
	list map[string]*task // by VM and what is done for it
	wg   sync.WaitGroup
}

// New returns an empty set of tasks. warning is what the log says when one fails.
func New(log *slog.Logger, warning string) *Tasks {
	return &Tasks{log: log, warning: warning, list: map[string]*task{}}
}

type task struct {
	busy, done bool
	tried      time.Time // when Try was last called
	retryAt    time.Time // until then, Try starts no new attempt
	failed     string
}

const (
	// retryPause is the time between two attempts.
	retryPause = 500 * time.Millisecond
	// ForgetAfter is how long a failed task is remembered after the last call of Try. Then nobody needs it any more, for example because the
	// VM has left.
	ForgetAfter = 15 * time.Second
)

// ErrLater is the result of a task that must be tried again, but has not failed.
var ErrLater = errors.New("to be tried again")

// Try starts f unless the task runs already, has succeeded, or has failed less than retryPause ago.
func (t *Tasks) Try(ctx context.Context, name string, f func(context.Context) error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	entry := t.list[name]
	if entry == nil {
		entry = &task{}
		t.list[name] = entry
	}
	entry.tried = time.Now()
	if entry.busy || entry.done || entry.tried.Before(entry.retryAt) {
		return
	}
	entry.busy = true
	t.wg.Go(func() {
		defer supervise.Recover(ctx)
		err := f(ctx)
		t.mu.Lock()
		defer t.mu.Unlock()
		entry.busy, entry.done, entry.retryAt = false, err == nil, time.Now().Add(retryPause)
		if ctx.Err() != nil {
			return
		}
		previous := entry.failed
		entry.failed = ""
		if err != nil && !errors.Is(err, ErrLater) {
			entry.failed = err.Error()
		}
		if entry.failed != "" && entry.failed != previous {
			t.log.Warn(t.warning+"; trying again", "err", err)
		}
	})
}

// Keep forgets the tasks for which keep returns false, so that they can be done again, and those that nobody has tried for ForgetAfter.
// Tasks that run stay.
func (t *Tasks) Keep(keep func(name string, done bool) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.list, func(name string, entry *task) bool {
		return !entry.busy && (time.Since(entry.tried) > ForgetAfter || !keep(name, entry.done))
	})
}

// Failing returns why tasks failed, "" if none did.
func (t *Tasks) Failing() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []string
	for _, entry := range t.list {
		if entry.failed != "" {
			all = append(all, entry.failed)
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "; ")
}

// Failure returns why a task failed, "" if it did not.
func (t *Tasks) Failure(name string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if entry := t.list[name]; entry != nil {
		return entry.failed
	}
	return ""
}

// Wait waits until no task runs.
func (t *Tasks) Wait() { t.wg.Wait() }

// Len returns the number of tasks that Keep has not forgotten yet.
func (t *Tasks) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.list)
}
