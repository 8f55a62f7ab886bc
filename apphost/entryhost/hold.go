package entryhost

import (
	"context"
	"time"
)

const (
	// holdFor is how long requests are held after an app's last back has become unreachable, unless the app's timeout is shorter. After
	// that the app is down rather than restarting, and visitors get their error without a wait.
	holdFor = 30 * time.Second
	// maxHeld is how many requests of one app are held at a time.
	maxHeld = 256
)

// holdQueue is the state of the requests that wait for a back. The balancer's lock protects it.
type holdQueue struct {
	length    int
	downSince time.Time     // when a request first found no back; zero once one works
	retry     chan struct{} // closed and replaced when another attempt may succeed
}

func (q *holdQueue) release() {
	close(q.retry)
	q.retry = make(chan struct{})
}

// retrySignal returns the channel for hold. A request gets it before it tries the backs, so that it misses no change.
func (b *Balancer) retrySignal() <-chan struct{} {
	b.lock.Lock()
	defer b.lock.Unlock()
	return b.held.retry
}

// hold waits until a request that no back has received should be tried again. It returns false if the request must fail.
func (b *Balancer) hold(ctx context.Context, arrived time.Time, retry <-chan struct{}) bool {
	b.lock.Lock()
	if b.held.downSince.IsZero() {
		b.held.downSince = time.Now()
	}
	left := min(holdFor, b.transports.Load().timeout) - max(time.Since(arrived), time.Since(b.held.downSince))
	if left <= 0 || b.held.length >= maxHeld {
		b.lock.Unlock()
		return false
	}
	b.held.length++
	b.lock.Unlock()
	defer func() {
		b.lock.Lock()
		defer b.lock.Unlock()
		b.held.length--
	}()
	select {
	case <-retry:
		return true
	case <-time.After(left):
	case <-ctx.Done():
	}
	return false
}
