package api

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	retryAsk     = 25 * time.Millisecond  // pause before a member is asked again
	recheckAlive = 100 * time.Millisecond // how often to check whether a member has died and need not be waited for
	lastWord     = 50 * time.Millisecond  // how long answers may still arrive after the time limit
)

// Reply is the result of asking one member.
type Reply struct {
	Member  fsm.Member
	Report  fsm.Report
	Ok      bool // report is set
	unasked bool // the member was not asked, so the missing report means nothing
	Refused bool // nothing listens there: the member is down, whatever gossip says
	Err     error
}

// Live reports whether the member counts as alive, so that an answer is expected.
func (r *Reply) Live() bool {
	return r.Member.Self || (r.Member.Alive || r.Member.Awaited) && !r.Refused
}

// Ask asks one member once, or all if node is empty. It returns the replies in the order of the ids, after AskTimeout at the latest. If
// node is not a member, there are no replies.
func (s *Shared) Ask(ctx context.Context, q fsm.Query, node string) []*Reply {
	members := s.Opts.Backend.Members()
	if node != "" {
		members = s.Member(node)
	}
	return s.Gather(ctx, members, q, s.Opts.AskTimeout, nil)
}

// Member returns the member with this id as a list, which is empty if there is none.
func (s *Shared) Member(id string) []fsm.Member {
	return slices.DeleteFunc(slices.Clone(s.Opts.Backend.Members()), func(m fsm.Member) bool { return m.ID != id })
}

// Gather asks members in parallel. It returns when each live member has answered, or after limit. Members that gossip considers dead, or
// that refuse the connection, are asked but not waited for. If enough is not nil, members are asked again after an error or an answer that
// it does not accept. There is one reply for each member, in the order of their ids.
func (s *Shared) Gather(ctx context.Context, members []fsm.Member, q fsm.Query, limit time.Duration,
	enough func(*fsm.Report) bool) []*Reply {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	replies := make(map[string]*Reply, len(members))
	got := make(chan Reply, len(members))
	take := func(r Reply) {
		r.Member = replies[r.Member.ID].Member // may have been rechecked since
		*replies[r.Member.ID] = r
	}
	for _, m := range members {
		replies[m.ID] = &Reply{Member: m}
		s.Background.Go(func() { s.askOne(ctx, m, q, enough, got) })
	}
	recheck := time.NewTicker(recheckAlive)
	defer recheck.Stop()
	pending := func() bool {
		for _, r := range replies {
			if r.Live() && !r.Ok && r.Err == nil {
				return true
			}
		}
		return false
	}
	var late <-chan time.Time
	ended, closing := ctx.Done(), s.Closing
	for done := false; !done && pending(); {
		select {
		case r := <-got:
			take(r)
		case <-recheck.C:
			for _, m := range s.Opts.Backend.Members() {
				if r := replies[m.ID]; r != nil {
					r.Member = m
				}
			}
		case <-closing:
			closing = nil
			cancel()
		case <-ended: // members that were asked again and again now return their last answer
			ended, late = nil, time.After(lastWord)
		case <-late:
			done = true
		}
	}
	for more := true; more; { // collect the answers that are already there
		select {
		case r := <-got:
			take(r)
		default:
			more = false
		}
	}
	return slices.SortedFunc(maps.Values(replies), byMember)
}

func byMember(a, b *Reply) int { return strings.Compare(a.Member.ID, b.Member.ID) }

// askOne asks a member until its answer is enough, and sends one reply to got. It ends soon after ctx.
func (s *Shared) askOne(ctx context.Context, m fsm.Member, q fsm.Query, enough func(*fsm.Report) bool, got chan<- Reply) {
	r := Reply{Member: m}
	for {
		rep, err := s.Opts.Backend.Ask(ctx, m.ID, q)
		if err == nil {
			s.Memory.Note(m.ID, &rep, s.Now())
			r.Report, r.Ok, r.Err = rep, true, nil
			if _, passive := s.Opts.Backend.View().Passive(m.ID); enough == nil || enough(&rep) || passive && rep.Applied >= q.WaitIndex {
				break
			}
		} else {
			r.Err = err
			if r.Refused = errors.Is(err, syscall.ECONNREFUSED); r.Refused || enough == nil {
				break
			}
		}
		select {
		case <-time.After(retryAsk):
			continue
		case <-ctx.Done():
		}
		break
	}
	got <- r
}

// memory has the last report of every member, also of those that do not answer now.
type memory struct {
	mu sync.Mutex
	m  map[string]heard
}

// heard has the log indexes that a member last reported.
type heard struct {
	applied, Enforced uint64
	at                time.Time // by this node's clock; zero if the member never answered
}

func (m *memory) Note(id string, r *fsm.Report, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.m == nil {
		m.m = map[string]heard{}
	}
	if h := m.m[id]; now.After(h.at) || h.at.IsZero() {
		m.m[id] = heard{applied: r.Applied, Enforced: r.Enforced, at: now}
	}
}

func (m *memory) Of(id string) heard {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.m[id]
}

// Confirms returns the member's receipt for the present state of the block. A receipt from before the last change of the block does not
// count.
func Confirms(r *fsm.Report, b *fsm.Block) (fsm.BlockReport, bool) {
	br, ok := r.Blocks[b.ID]
	return br, ok && br.Enforced && br.Index >= b.Index
}

// changedAt returns when the state of the block last changed.
func changedAt(b *fsm.Block) time.Time {
	switch {
	case b.State.Over():
		return b.LiftedAt
	case b.State == fsm.BlockPending:
		return b.CreatedAt
	}
	return b.Since()
}

// Since returns the time from which on there is no evidence that a member without a receipt enforces the block's state:
//
//   - since its last report, if its kernel enforced the block's log index then;
//   - since the last sign of life by gossip, if the member is down and has reported nothing since the last change of the block;
//   - since the last change of the block otherwise. A member that is up, or that reported a kernel behind the state, is in doubt from the
//     start.
//
// The time of the change is by the fleet's clock, the others are by this node's clock.
func (s *Shared) Since(b *fsm.Block, m *fsm.Member, live bool) time.Time {
	t := changedAt(b)
	changed := t
	switch h := s.Memory.Of(m.ID); {
	case !h.at.IsZero() && h.Enforced >= b.Index:
		t = h.at
	case !live && h.at.Before(changed):
		t = m.LastHeard
	}
	if t.Before(changed) {
		t = changed
	}
	return t.UTC()
}

// Receipts adds to out where the block is in force, where not, and what it dropped. It reports whether every live member confirmed it.
func (s *Shared) Receipts(out *wire.Block, b *fsm.Block, replies []*Reply) (all bool) {
	out.Counters = &wire.Counters{}
	out.Receipts = []wire.Receipt{}
	out.Unconfirmed = []wire.Unconfirmed{}
	all = true
	for _, r := range replies {
		if r.Ok {
			br, ok := Confirms(&r.Report, b)
			out.Counters.Packets += br.Packets
			out.Counters.Bytes += br.Bytes
			if ok {
				out.Receipts = append(out.Receipts, wire.Receipt{Node: r.Member.ID, Index: br.Index, At: br.At.UTC()})
				continue
			}
		}
		all = all && !r.Live()
		out.Unconfirmed = append(out.Unconfirmed, wire.Unconfirmed{
			Node: r.Member.ID, Since: s.Since(b, &r.Member, r.Live()), Why: r.Report.Blocks[b.ID].Open,
			Lacks: s.WithoutReceipt(r.Member.ID, b, replies) != "",
		})
	}
	out.NotCutOff = s.NotCutOff(b, replies)
	return all && len(out.Receipts) > 0 && len(out.NotCutOff) == 0
}

// Unasked is Receipts without asking any member, for answers that do not wait. Such answers show the block as unconfirmed everywhere.
func (s *Shared) Unasked(out *wire.Block, b *fsm.Block) { s.Receipts(out, b, s.Silence()) }

// Silence returns an empty reply for each member, without asking any.
func (s *Shared) Silence() []*Reply {
	replies := Each(s.Opts.Backend.Members(), func(m fsm.Member) *Reply { return &Reply{Member: m, unasked: true} })
	slices.SortFunc(replies, byMember)
	return replies
}

// LowestEnforced returns the lowest log index in the kernels of the members that have ever answered.
func (s *Shared) LowestEnforced(members iter.Seq[string]) (index uint64) {
	first := true
	for id := range members {
		if h := s.Memory.Of(id); !h.at.IsZero() && (first || h.Enforced < index) {
			index, first = h.Enforced, false
		}
	}
	return index
}
