// Package speaker keeps a BGP session (RFC 4271) with one router and makes it discard traffic: by routes with the blackhole community (RFC
// 7999) and by FlowSpec rules (RFC 8955). It ignores the routes that the router sends. Messages are encoded by gobgp's package bgp.
package speaker

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// Options describe the session.
type Options struct {
	Peer            netip.AddrPort
	PeerAS, LocalAS uint32
	// Password returns the password of the TCP connection (RFC 2385), or "" for none. It is called for each new connection.
	Password func() (string, error)
	// NextHop4 and NextHop6 are the next hops of the routes. In place of one that is not valid, the address of this end of the session is
	// used.
	NextHop4, NextHop6 netip.Addr
	Communities        []uint32 // of the routes, but not of FlowSpec rules
	Log                *slog.Logger

	LargeCommunities [][3]uint32
	Source           netip.Addr // of the connection; if it is not valid, the kernel chooses
}

// retryPause is the time between the end of a session and the next attempt.
const retryPause = 5 * time.Second

// Speaker keeps the session. Its methods are safe for concurrent use.
type Speaker struct {
	Options
	wake chan struct{} // the wanted routes have changed

	mu     sync.Mutex
	wanted map[Route]bool
	given  map[Route]*Receipt // what was sent in the present session
	resend bool               // the peer wants to have all routes again
	since  time.Time          // of the present session, zero if there is none
	why    string             // why there is no session
}

// Receipt says whether the peer has a route.
type Receipt struct {
	Route Route
	At    time.Time // when the peer's kernel has acknowledged the message; zero: not yet. BGP never says that a route is accepted
	Why   string    // why the peer does not have it
}

// New returns a speaker without routes.
func New(o Options) *Speaker {
	return &Speaker{
		Options: o, wake: make(chan struct{}, 1), wanted: map[Route]bool{}, given: map[Route]*Receipt{}, why: "the agent has just started",
	}
}

// Announce sets the routes that the peer is to have. It withdraws all others.
func (s *Speaker) Announce(routes []Route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := map[Route]bool{}
	for _, r := range routes {
		wanted[r] = true
	}
	if !maps.Equal(s.wanted, wanted) {
		s.wanted = wanted
		loop.Wake(s.wake)
	}
}

// Session returns since when there has been a session, or why there is none.
func (s *Speaker) Session() (since time.Time, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since, s.why
}

// Receipts returns the routes that the peer is to have, and those that it still has, sorted by their text.
func (s *Speaker) Receipts() (all []Receipt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.wanted {
		if s.given[r] == nil {
			all = append(all, Receipt{Route: r, Why: s.why})
		}
	}
	for _, r := range s.given {
		all = append(all, *r)
	}
	slices.SortFunc(all, func(a, b Receipt) int { return strings.Compare(a.Route.String(), b.Route.String()) })
	return all
}

// Run keeps the session until ctx ends, and then closes it. A router forgets the routes of a session that has ended.
func (s *Speaker) Run(ctx context.Context) error {
	logged := ""
	for {
		err := s.talk(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // it was asked to end
		}
		why := err.Error()
		s.mu.Lock()
		lost := !s.since.IsZero()
		s.since, s.why, s.given = time.Time{}, why, map[Route]*Receipt{}
		s.mu.Unlock()
		if lost || why != logged {
			s.Log.Warn("there is no BGP session; trying again", "peer", s.Peer, "why", why)
			logged = why
		}
		if !loop.Sleep(ctx, retryPause) {
			return nil
		}
	}
}

// begin notes that there is a session.
func (s *Speaker) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.since, s.why = time.Now(), ""
	loop.Wake(s.wake)
	s.Log.Info("there is a BGP session", "peer", s.Peer)
}

// refresh makes the session send all routes again.
func (s *Speaker) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resend = true
	loop.Wake(s.wake)
}

// changes returns the routes that the peer has to be given, and those that have to be withdrawn.
func (s *Speaker) changes() (add, remove []Route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.wanted {
		if s.given[r] == nil || s.resend {
			add = append(add, r)
		}
	}
	s.resend = false
	for r := range s.given {
		if !s.wanted[r] {
			remove = append(remove, r)
		}
	}
	return add, remove
}

// note keeps the receipt of a route, nil for one that was withdrawn. A route that is sent again keeps the receipt that it has.
func (s *Speaker) note(r Route, receipt *Receipt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if receipt == nil {
		delete(s.given, r)
	} else if s.given[r] == nil {
		s.given[r] = receipt
	}
}

// acknowledged notes that the peer has everything that was sent.
func (s *Speaker) acknowledged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.given {
		if r.At.IsZero() && r.Why == "" {
			r.At = time.Now()
		}
	}
}
