// Package entryhost does the work of an entry host: it balances visitors' requests over the replicas of an app. It
// also lets these containers reach the internet, and nothing else, under the front's address.
package entryhost

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

const (
	// avoidFor is how long a back gets no requests after one failed.
	avoidFor = 20 * time.Second
	// probeEvery is the pause between two attempts to reach a back that could not be reached. The back is used again as soon as it answers:
	// its host may have come back, or its tunnel may not have been up yet.
	probeEvery = 500 * time.Millisecond
)

// Replica is a container that answers requests.
type Replica struct {
	ID      string
	Address netip.AddrPort // in the tunnel
	Drain   bool           // it gets no new requests
	// NotReady is where the back accepts connections while others should get its requests. If it is not valid, the back is always ready.
	NotReady netip.AddrPort
}

type replica struct {
	Replica
	failed time.Time // when its last request failed; zero if that succeeded
	turn   uint64    // number of the last request that it got, counted by the balancer
	open   int
	sent   atomic.Uint64 // bytes of its answers that were passed on to visitors
	probed bool          // a goroutine tries to reach it

	unready bool               // see watch
	used    time.Time          // when it got its last request
	stop    context.CancelFunc // ends watch; nil if the back is not watched
}

// Balancer gives each back an equal share of the requests. It is an http.Handler, safe for concurrent use.
type Balancer struct {
	http.Handler
	// Changed is called when a back has become ready or not ready, and Note with a line for the app's log. Both must not block. They may be
	// set before the first call of a method.
	Changed func()
	Note    func(text string)

	transports atomic.Pointer[transports]

	lock     sync.Mutex
	cookie   string // see SetCookie
	backs    []*replica
	turn     uint64
	requests uint64    // answered
	noted    time.Time // when Note was called last
	held     holdQueue
}

// New returns a balancer without backs.
func New() *Balancer {
	b := &Balancer{Changed: func() {}, Note: func(string) {}, held: holdQueue{retry: make(chan struct{})}}
	b.transports.Store(newTransports(hostapi.DefaultTimeout, idleTimeout))
	b.Handler = proxy(&retrier{b})
	return b
}

// SetTimeout sets how long a back may take to begin its answer.
func (b *Balancer) SetTimeout(timeout time.Duration) {
	if old := b.transports.Load(); old.timeout != timeout {
		b.replaceTransports(old, newTransports(timeout, old.idle))
	}
}

func (b *Balancer) replaceTransports(old, next *transports) {
	if b.transports.CompareAndSwap(old, next) {
		old.quick.CloseIdleConnections()
		old.patient.CloseIdleConnections()
	}
}

// Set replaces the backs. A removed back finishes the requests that it has.
//
//nolint:contextcheck,nolintlint // the probes of a back last until a later call removes it
func (b *Balancer) Set(backs []Replica) {
	b.lock.Lock()
	defer b.lock.Unlock()
	next := make([]*replica, 0, len(backs))
	for _, want := range backs {
		i := slices.IndexFunc(b.backs, func(k *replica) bool { return k.ID == want.ID && k.Address == want.Address })
		if i < 0 {
			k := &replica{Replica: want, turn: b.turn}
			if want.NotReady.IsValid() && want.NotReady != want.Address {
				var ctx context.Context
				ctx, k.stop = context.WithCancel(context.Background())
				k.unready = true
				go b.watch(ctx, k)
			}
			next = append(next, k)
			continue
		}
		b.backs[i].Drain = want.Drain
		next = append(next, b.backs[i])
	}
	for _, k := range b.backs {
		if k.stop != nil && !slices.Contains(next, k) {
			k.stop()
		}
	}
	b.backs = next
	b.held.release()
}

// States returns the state of each back, and how many requests were answered.
func (b *Balancer) States() (backs []hostapi.BackState, requests uint64) {
	b.lock.Lock()
	defer b.lock.Unlock()
	for _, k := range b.backs {
		up := k.failed.IsZero() && !k.unready
		backs = append(backs, hostapi.BackState{ID: k.ID, Up: up, Drain: k.Drain, Open: k.open, Sent: k.sent.Load()})
	}
	return backs, b.requests
}

var errNoReplica = errors.New("no app host can take the request")

// begin returns the back whose turn it is, or nil if every one was tried. Backs that are not ready or failed lately are left out, but if
// none is better, the one that failed longest ago is taken: a site must not be down because all of its backs are busy or had one bad
// request. The back with the id previous, which the visitor had before, goes first while it works.
func (b *Balancer) begin(tried []*replica, previous string) *replica {
	b.lock.Lock()
	defer b.lock.Unlock()
	now := time.Now()
	var best, own *replica
	for _, k := range b.backs {
		if k.Drain || slices.Contains(tried, k) {
			continue
		}
		if best == nil || order(k, best, now) < 0 {
			best = k
		}
		if k.ID == previous {
			own = k
		}
	}
	if own != nil && own.keepsVisitors(best) {
		own.used = now // its turn stays, so that new visitors are spread evenly however busy the others are
		own.open++
		return own
	}
	if best != nil {
		b.turn++
		best.turn, best.used = b.turn, now
		best.open++
	}
	return best
}

func order(a, b *replica, now time.Time) int {
	outA, outB := now.Sub(a.failed) < avoidFor, now.Sub(b.failed) < avoidFor
	switch {
	case a.unready && !b.unready:
		return 1
	case b.unready && !a.unready:
		return -1
	case outA && outB:
		return a.failed.Compare(b.failed)
	case outA:
		return 1
	case outB:
		return -1
	}
	return cmp.Compare(a.turn, b.turn)
}

// answered notes whether a back answered.
func (b *Balancer) answered(k *replica, ok bool) {
	b.lock.Lock()
	defer b.lock.Unlock()
	k.failed = time.Now()
	if ok {
		k.failed, b.held.downSince = time.Time{}, time.Time{}
		b.requests++
	}
}

// unreachable notes that a back can't be reached, and tries to reach it in the background, for avoidFor at most.
func (b *Balancer) unreachable(k *replica) {
	b.answered(k, false)
	b.lock.Lock()
	defer b.lock.Unlock()
	k.unready = k.stop != nil // its app may be restarted, and open its port before it is ready
	if k.probed {
		return
	}
	k.probed = true
	go func() {
		reached := false
		for begin := time.Now(); !reached && time.Since(begin) < avoidFor; {
			time.Sleep(probeEvery)
			c, err := dialReplica(context.Background(), &net.Dialer{}, k.Address.String())
			if reached = err == nil; reached {
				_ = c.Close()
			}
		}
		b.lock.Lock()
		defer b.lock.Unlock()
		k.probed = false
		b.held.release() // if the back is still down, a held request starts the next probe
		if reached {
			k.failed = time.Time{}
			b.Changed()
		}
	}()
}

// end notes that a back has finished a request.
func (b *Balancer) end(k *replica) {
	b.lock.Lock()
	defer b.lock.Unlock()
	k.open--
}
