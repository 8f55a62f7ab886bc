package receipts

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	retryAsk     = 25 * time.Millisecond  // pause before a member is asked again
	recheckAlive = 100 * time.Millisecond // how often to check whether a member has died and need not be waited for
	answerGrace  = 50 * time.Millisecond  // how long answers may still arrive after the time limit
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

// Stopped reports whether the member's machine answers, but its agent does not run.
func (r *Reply) Stopped() bool { return r.Refused || r.Member.Refused }

// Ask asks one member once, or all if node is empty. It returns the replies in the order of the ids; Read says how long it waits. If
// node is not a member, there are no replies.
func (t *Tracker) Ask(ctx context.Context, q fsm.Query, node string) []*Reply {
	members := t.opts.Backend.Members()
	t.forgetRetired(members)
	if node != "" {
		members = t.Member(node)
	}
	return t.Read(ctx, members, q, t.opts.AskTimeout)
}

// Read asks each member once. A member on the LAN has limit to answer, and a distant one as long as a new connection may take. A member
// that has just timed out gets only one more round trip, so that it does not hold up every page.
func (t *Tracker) Read(ctx context.Context, members []fsm.Member, q fsm.Query, limit time.Duration) []*Reply {
	replies := t.gather(ctx, members, q, nil, func(m fsm.Member) time.Duration {
		if time.Since(t.ProgressOf(m.ID).timedOut) < slowPause {
			return limit + m.RoundTrip
		}
		return wan.Timeout(limit, m.RoundTrip)
	})
	for _, r := range replies {
		if !r.Ok && r.Live() && ctx.Err() == nil && (r.Err == nil || errors.Is(r.Err, context.DeadlineExceeded)) {
			t.noteTimeout(r.Member.ID)
		}
	}
	return replies
}

// Member returns the member with this id as a list, which is empty if there is none.
func (t *Tracker) Member(id string) []fsm.Member {
	return slices.DeleteFunc(slices.Clone(t.opts.Backend.Members()), func(m fsm.Member) bool { return m.ID != id })
}

// Gather asks members in parallel. It returns when each live member has answered, or after limit. Members that are dead, or
// that refuse the connection, are asked but not waited for. If enough is not nil, members are asked again after an error or an answer that
// it does not accept. There is one reply for each member, in the order of their ids.
func (t *Tracker) Gather(ctx context.Context, members []fsm.Member, q fsm.Query, limit time.Duration,
	enough func(*fsm.Report) bool) []*Reply {
	return t.gather(ctx, members, q, enough, func(fsm.Member) time.Duration { return limit })
}

// gather is like Gather, with a limit for each member.
func (t *Tracker) gather(ctx context.Context, members []fsm.Member, q fsm.Query, enough func(*fsm.Report) bool,
	limitOf func(fsm.Member) time.Duration) []*Reply {
	var longest time.Duration
	for _, m := range members {
		longest = max(longest, limitOf(m))
	}
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	replies := make(map[string]*Reply, len(members))
	got := make(chan Reply, len(members))
	take := func(r Reply) {
		r.Member = replies[r.Member.ID].Member // may have been rechecked since
		*replies[r.Member.ID] = r
	}
	for _, m := range members {
		replies[m.ID] = &Reply{Member: m}
		t.opts.Background.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, limitOf(m))
			defer cancel()
			t.askOne(ctx, m, q, enough, got)
		})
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
	ended, closing := ctx.Done(), t.opts.Closing
	for done := false; !done && pending(); {
		select {
		case r := <-got:
			take(r)
		case <-recheck.C:
			for _, m := range t.opts.Backend.Members() {
				if r := replies[m.ID]; r != nil {
					r.Member = m
				}
			}
		case <-closing:
			closing = nil
			cancel()
		case <-ended: // members that were asked again and again now return their last answer
			ended, late = nil, time.After(answerGrace)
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
func (t *Tracker) askOne(ctx context.Context, m fsm.Member, q fsm.Query, enough func(*fsm.Report) bool, got chan<- Reply) {
	r := Reply{Member: m}
	for {
		rep, err := t.opts.Backend.Ask(ctx, m.ID, q)
		if err == nil {
			t.remember(m.ID, &rep, t.opts.Now())
			r.Report, r.Ok, r.Err = rep, true, nil
			_, passive := t.opts.Backend.View().Passive(m.ID)
			appliedPassively := passive && rep.Applied >= q.WaitIndex // a passive node will not confirm more than that
			if enough == nil || enough(&rep) || appliedPassively {
				break
			}
		} else {
			r.Err = err
			r.Refused = errors.Is(err, syscall.ECONNREFUSED)
			if r.Refused || enough == nil {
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

// Unasked returns an empty reply for each member, without asking any.
func (t *Tracker) Unasked() []*Reply {
	members := t.opts.Backend.Members()
	replies := make([]*Reply, len(members))
	for i, m := range members {
		replies[i] = &Reply{Member: m, unasked: true}
	}
	slices.SortFunc(replies, byMember)
	return replies
}

// ReplyOf returns the reply of a member, nil if there is none. The replies are in the order of the members' ids.
func ReplyOf(replies []*Reply, member string) *Reply {
	i, found := slices.BinarySearchFunc(replies, member, func(r *Reply, id string) int { return strings.Compare(r.Member.ID, id) })
	if !found {
		return nil
	}
	return replies[i]
}
