package front

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

const (
	// A back that is not ready is asked again after firstAskPause at first, and later after askEvery, like one that is ready.
	firstAskPause, askEvery = 50 * time.Millisecond, time.Second
	// quietAfter is how long after its last request a ready back is still asked. So an app without visitors causes no traffic.
	quietAfter = time.Minute
)

// watch finds out whether a back is ready, until ctx ends. It is ready if it refuses connections at its address NotReady. A refusal also
// proves that its tunnel works.
func (b *Balancer) watch(ctx context.Context, k *back) {
	answers := make(chan error)
	pause, timer := firstAskPause, time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			if b.mustAsk(k) {
				go ask(ctx, k.NotReady.String(), answers) // the tunnel of a new back drops the first attempts, so they overlap
			}
			timer.Reset(pause)
			pause = min(pause+pause/8, askEvery)
		case err := <-answers:
			if refused := errors.Is(err, syscall.ECONNREFUSED); refused || err == nil { // requests notice a host that is silent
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
func (b *Balancer) mustAsk(k *back) bool {
	b.lock.Lock()
	defer b.lock.Unlock()
	return k.unready || len(b.backs) > 1 && time.Since(k.used) < quietAfter
}

func (b *Balancer) setUnready(k *back, unready bool) {
	b.lock.Lock()
	defer b.lock.Unlock()
	if k.unready == unready {
		return
	}
	if k.unready = unready; !unready {
		k.failed = time.Time{} // what failed was the app before its start, or its restart
	}
	b.Changed()
}
