package soak

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
)

// place is one end of a stream.
type place struct {
	guest   string // id of the VM; empty for hosts and the outside
	addr    netip.Addr
	spoofed bool // neither the hardware address nor this address is registered for the guest
}

// stream is one flow of numbered packets.
type stream struct {
	probe.Stream
	name     string
	from, to place
}

func (s stream) ends() [2]place { return [2]place{s.from, s.to} }

// stay is a time in which a guest's interface was connected to a node. Stays overlap while the guest is being moved.
type stay struct {
	node     string
	from, to int64 // nanoseconds since the epoch; to is 0 while it lasts
	// bound is a time from which the node's kernel had certainly bound the interface to the guest. From then on, a block also stops the
	// guest's packets with false addresses. 0: not known.
	bound int64
	// free is when the node was told that the guest has gone, if the interface was still connected then. From that time on, the interface is
	// bound to no guest. Otherwise it is 0.
	free int64
}

// binds reports whether the interface was certainly bound while a packet was under way.
func (s *stay) binds(sent, received int64) bool {
	return s.bound != 0 && s.bound <= sent && (s.free == 0 || s.free > received)
}

// block is the effect of one block on packets.
type block struct {
	id     string
	guests []string         // completely blocked
	addr   netip.Addr       // or only this address is blocked
	since  map[string]int64 // by node: when its receipt was known
	until  int64            // when the lift was requested, or the agreed end; 0 while the block is in force
}

func (h *block) covers(p place) bool {
	return slices.Contains(h.guests, p.guest) || h.addr.IsValid() && h.addr == p.addr
}

// ledger records promises: where each guest was at which time, and which blocks were in force there. Its methods are safe for concurrent
// use.
type ledger struct {
	mu     sync.Mutex
	stays  map[string][]*stay // by guest, in order
	blocks []*block
}

func newLedger() *ledger { return &ledger{stays: map[string][]*stay{}} }

// arrive records that a guest's interface was moved to a node, between the times detached and attached. bound is the time since when it is
// bound there, or zero.
func (l *ledger) arrive(guest, node string, detached, attached, bound time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.stays[guest]); n > 0 {
		l.stays[guest][n-1].to = attached.UnixNano()
	}
	s := &stay{node: node, from: detached.UnixNano()}
	if !bound.IsZero() {
		s.bound = bound.UnixNano()
	}
	l.stays[guest] = append(l.stays[guest], s)
}

// bind records that the interface of a guest is bound at its present place, since the given time at the latest.
func (l *ledger) bind(guest string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.stays[guest]; len(s) > 0 && s[len(s)-1].bound == 0 {
		s[len(s)-1].bound = at.UnixNano()
	}
}

// release records that the node of a guest will be told that the guest has gone.
func (l *ledger) release(guest string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.stays[guest]; len(s) > 0 {
		s[len(s)-1].free = at.UnixNano()
	}
}

func (l *ledger) add(h *block) *block {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.since = map[string]int64{}
	l.blocks = append(l.blocks, h)
	return h
}

// inForce records a node's receipt, which is known from now on. It returns how many nodes have given one.
func (l *ledger) inForce(h *block, node string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.since[node] == 0 {
		h.since[node] = time.Now().UnixNano()
	}
	return len(h.since)
}

// lift ends the promise of a block.
func (l *ledger) lift(h *block, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.until == 0 || h.until > at.UnixNano() {
		h.until = at.UnixNano()
	}
}

// blockOf returns the id of a block that should have stopped a packet of a stream, or "" if there is none. In doubt, it does not blame the
// fleet: the block must have been in force on every node where the guest could have been, from before the packet was sent until it arrived.
func (l *ledger) blockOf(s stream, sent, received int64) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range s.ends() {
		if p.guest == "" {
			continue
		}
		var on []*stay
		for _, st := range l.stays[p.guest] {
			if st.from <= received && (st.to == 0 || st.to >= sent) {
				on = append(on, st)
			}
		}
		if len(on) == 0 || p.spoofed && slices.ContainsFunc(on, func(st *stay) bool { return !st.binds(sent, received) }) {
			continue
		}
		for _, h := range l.blocks {
			if !h.covers(p) || h.until != 0 && h.until <= received {
				continue
			}
			if !slices.ContainsFunc(on, func(st *stay) bool { return h.since[st.node] == 0 || h.since[st.node] > sent }) {
				return h.id
			}
		}
	}
	return ""
}

// blockAt returns the id of a block that should have stopped all frames of a guest at a node at a time, or "".
func (l *ledger) blockAt(guest, node string, at int64) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.blocks {
		if slices.Contains(h.guests, guest) && h.since[node] != 0 && h.since[node] <= at && (h.until == 0 || h.until > at) {
			return h.id
		}
	}
	return ""
}

// track has the sent and received packets of one stream.
type track struct {
	stream
	sent  uint64
	heard []probe.Heard
}

// base estimates when packet 0 was sent. Senders keep their rate and are never early.
func (t *track) base() int64 {
	base := int64(0)
	for i, h := range t.heard {
		if b := h.Sent - t.offset(h.Seq); i == 0 || b < base {
			base = b
		}
	}
	return base
}

func (t *track) offset(seq uint64) int64 { return int64(seq) * int64(time.Second) / int64(t.Rate) }

// lost returns the earliest possible times at which the missing packets were sent.
func (t *track) lost() []int64 {
	got := make([]bool, t.sent)
	for _, h := range t.heard {
		if h.Seq < t.sent {
			got[h.Seq] = true
		}
	}
	var out []int64
	base := t.base()
	for seq, ok := range got {
		if !ok {
			out = append(out, base+t.offset(uint64(seq)))
		}
	}
	return out
}

// leaks describes the packets that passed although a block should have stopped them, and counts those that were stopped.
func (l *ledger) leaks(t *track) (leaked []string, stopped int) {
	for _, h := range t.heard {
		if id := l.blockOf(t.stream, h.Sent, h.At); id != "" {
			leaked = append(leaked, fmt.Sprintf("%s: packet %d passed at %s although %s was in force", t.name, h.Seq, clock(h.At), id))
		}
	}
	for _, at := range t.lost() {
		if l.blockOf(t.stream, at, at) != "" {
			stopped++
		}
	}
	return leaked, stopped
}

func clock(at int64) string { return time.Unix(0, at).Format("15:04:05.000") }
