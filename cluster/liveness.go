package cluster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// recheckEvery is how often a member is called while gossip considers it dead.
	recheckEvery = time.Second
	// contactLifetime is how long direct contact keeps a member alive, and how long a new member has for its first contact.
	contactLifetime = recheckEvery + wan.CallTimeout
)

// liveness decides for all of the agent which members are alive, and knows how far away they are.
//
// A member is alive if gossip says so, or if this node has heard from it lately. Gossip alone lags by seconds after a restart, a pause or
// a partition, and is wrong for as long as its port is closed. Contact counts only if it is newer than the last sign that the member is
// gone, so an orderly leave takes effect at once.
type liveness struct {
	c    *Cluster
	wake chan struct{}

	mu    sync.Mutex
	peers map[string]peerState
}

type peerState struct {
	gone     time.Time // when gossip last lost the member, or its port last refused a call
	refused  time.Time // when the last failed call was refused; zero if it failed otherwise
	checking bool      // a call of recheck is under way
	// unchecked is true from when gossip loses the member until a call to it ends. Gossip also loses members that are only busy.
	unchecked bool
	// oneWay is true if the member calls this node, but calls to it time out. If it counted as alive, every request would wait for it.
	oneWay bool

	sample    time.Duration // the latest round-trip time
	roundTrip time.Duration // the lower of the last two samples, because a busy node answers late now and then
}

func (l *liveness) state(id string) peerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peers[id]
}

// update changes the state of a member, and ignores other nodes.
func (l *liveness) update(id string, change func(*peerState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, member := l.c.dir.Peer(id); member {
		s := l.peers[id]
		change(&s)
		l.peers[id] = s
	}
}

// tidy forgets the nodes that are no longer members.
func (l *liveness) tidy() {
	l.c.heard.Tidy()
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.peers, func(id string, _ peerState) bool {
		_, member := l.c.dir.Peer(id)
		return !member
	})
}

func (l *liveness) noteGone(id string) {
	l.update(id, func(s *peerState) { s.gone, s.unchecked = time.Now(), true })
	loop.Wake(l.wake)
}

func (l *liveness) noteRoundTrip(id string, d time.Duration) {
	l.update(id, func(s *peerState) { s.roundTrip, s.sample = min(d, cmp.Or(s.sample, d)), d })
}

func (l *liveness) inGossip(id string) bool { return l.c.gossip != nil && l.c.gossip.Alive(id) }

func (l *liveness) alive(id string) bool {
	if _, member := l.c.dir.Peer(id); !member {
		return false
	}
	if id == l.c.id || l.inGossip(id) {
		return true
	}
	s, heard := l.state(id), l.c.heard.Last(id)
	return time.Since(heard) < contactLifetime && heard.After(s.gone) && !s.oneWay
}

// describe fills in what is known about the contact with a member.
func (l *liveness) describe(m *fsm.Member) {
	if m.Self {
		m.Alive, m.LastHeard = true, time.Now()
		return
	}
	s := l.state(m.ID)
	m.LastHeard, m.Alive, m.RoundTrip = l.c.heard.Last(m.ID), l.alive(m.ID), s.roundTrip
	m.Refused = s.refused.After(m.LastHeard)
	isNew := m.LastHeard.IsZero() && time.Since(l.c.heard.Since(m.ID)) < contactLifetime
	justLost := s.unchecked && !m.Refused && time.Since(s.gone) < wan.Timeout(recheckEvery, s.roundTrip)
	m.Awaited = !m.Alive && (isNew || justLost)
}

// farthest implements wan.Distance.
func (l *liveness) farthest() (roundTrip time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.peers {
		roundTrip = max(roundTrip, s.roundTrip)
	}
	return roundTrip
}

// withoutGossip names the members that are alive only by direct contact, with their gossip addresses.
func (l *liveness) withoutGossip() (names []string) {
	list := l.c.dir.Now()
	for _, id := range list.Active {
		if address := list.All[id].Gossip; id != l.c.id && address != "" && !l.inGossip(id) && l.alive(id) {
			names = append(names, id+" ("+address+")")
		}
	}
	return names
}

// recheck calls the members that gossip considers dead, until ctx ends. Most pairs of nodes have no other reason to talk.
func (l *liveness) recheck(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	tick := time.NewTicker(recheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.wake:
		}
		for _, id := range l.c.dir.Now().Active {
			if id == l.c.id || l.inGossip(id) || l.state(id).checking {
				continue
			}
			l.update(id, func(s *peerState) { s.checking = true })
			calls.Go(func() { l.check(ctx, id) })
		}
	}
}

func (l *liveness) check(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, wan.CallTimeout)
	defer cancel()
	wasAlive, began := l.alive(id), time.Now()
	_, err := peer.Hello.Call(ctx, l.c.rpc, id, &peerpb.HelloRequest{Node: l.c.id}) // observedCaller records an answer or a refusal
	// A partition that begins or heals during the call must not count, so the member has to be heard both before it and well into it.
	oneWay := err != nil && wasAlive && l.c.heard.Last(id).Sub(began) > recheckEvery/2
	l.update(id, func(s *peerState) { s.checking, s.unchecked, s.oneWay = false, false, s.oneWay || oneWay })
	if err != nil {
		l.c.stopIfLeftBehind(ctx, id)
	}
}

// observedCaller reports the outcome of each call to liveness.
type observedCaller struct {
	peer.Caller
	live *liveness
}

func (o observedCaller) Call(ctx context.Context, id, verb string, req, resp proto.Message) error {
	err := o.Caller.Call(ctx, id, verb, req, resp)
	switch {
	case err == nil:
		o.live.c.heard.Note(id)
		o.live.update(id, func(s *peerState) { s.oneWay = false })
	case errors.Is(err, syscall.ECONNREFUSED):
		o.live.update(id, func(s *peerState) { s.gone, s.refused = time.Now(), time.Now() })
	case !errors.Is(err, context.Canceled): // the whole machine may be off by now
		o.live.update(id, func(s *peerState) { s.refused = time.Time{} })
	}
	return err
}
