package cluster

import (
	"sync"
	"time"
)

// tally counts running calls, which must end before what they use is shut down. Unlike with a WaitGroup alone, a call may try to begin
// while the shutdown waits.
type tally struct {
	mu     sync.Mutex // held by begin and refuse
	closed bool
	calls  sync.WaitGroup
}

func (t *tally) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.calls.Add(1)
	}
	return !t.closed
}

func (t *tally) end() { t.calls.Done() }

// start runs f as a call in a goroutine. It returns false, and runs nothing, if calls are refused.
func (t *tally) start(f func()) bool {
	if !t.begin() {
		return false
	}
	go func() {
		defer t.end()
		f()
	}()
	return true
}

func (t *tally) refuse() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
}

// close refuses further calls, and waits for those under way.
func (t *tally) close() {
	t.refuse()
	t.calls.Wait()
}

// closeWithin is like close, but gives up and returns false if the calls take longer than the limit.
func (t *tally) closeWithin(limit time.Duration) bool {
	t.refuse()
	empty := make(chan struct{})
	go func() {
		t.calls.Wait()
		close(empty)
	}()
	select {
	case <-empty:
		return true
	case <-time.After(limit):
		return false
	}
}
