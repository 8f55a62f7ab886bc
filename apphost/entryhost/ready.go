package entryhost

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

const (
	// The pause between two readiness checks of a back begins at firstAskPause, and grows to askEvery.
	firstAskPause, askEvery = 50 * time.Millisecond, time.Second
	// quietAfter is how long after its last request a ready back is still asked. So an app without visitors causes no traffic.
	quietAfter = time.Minute
)

// watch finds out whether a back is ready, until ctx ends. It is ready if it refuses connections at its address NotReady. A refusal also
// proves that its tunnel works.
func (b *Balancer) watch(ctx context.Context, k *replica) {
	answers := make(chan error)
	pause, timer := firstAskPause, time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			if b.mustAsk(k) {
				go ask(ctx, k.NotReady.String(), answers) // concurrently, because the tunnel of a new back drops the first attempts
			}
			timer.Reset(pause)
			pause = min(pause+pause/8, askEvery)
		case err := <-answers:
			if refused := errors.Is(err, syscall.ECONNREFUSED); refused || err == nil { // other errors are left for requests to detect
				b.setUnready(k, !refused)
			}
		}
	}
}

func ask(ctx context.Context, address string, answers chan<- error) {
	c, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = c.Close()
	}
	select {
	case answers <- err:
	case <-ctx.Done():
	}
}

// mustAsk reports whether it matters now whether a back is ready. The only back of an app gets its requests in any case.
func (b *Balancer) mustAsk(k *replica) bool {
	b.lock.Lock()
	defer b.lock.Unlock()
	return k.unready || len(b.backs) > 1 && time.Since(k.used) < quietAfter
}

func (b *Balancer) setUnready(k *replica, unready bool) {
	b.lock.Lock()
	defer b.lock.Unlock()
	if k.unready == unready {
		return
	}
	if k.unready = unready; !unready {
		k.failed = time.Time{} // earlier failures were from before the app's start or restart
		b.held.downSince = time.Time{}
		b.held.release()
	}
	b.Changed()
}
