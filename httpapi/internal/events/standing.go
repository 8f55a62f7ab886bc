package events

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	standingLook = time.Second     // how often a live stream checks the status of the fleet
	standingBeat = 3 * time.Second // how often it sends an event even if nothing has changed
	// standingEach, times the number of members, is the shortest time between two checks, so that a large fleet is asked less often.
	standingEach = 10 * time.Millisecond
)

// fleetStatus asks the members for their status, for all live streams together, and less often the more members there are. Without a live
// stream it asks nobody. It is safe for concurrent use.
type fleetStatus struct {
	mu    sync.Mutex
	at    time.Time
	nodes []wire.NodeStanding // by id; the slice is replaced, never changed
}

// of returns the status of all members. It waits for their answers, at most AskTimeout.
func (p *fleetStatus) of(ctx context.Context, s *Resource) []wire.NodeStanding {
	p.mu.Lock()
	defer p.mu.Unlock()
	if every := max(standingLook, time.Duration(len(p.nodes))*standingEach); !p.at.IsZero() && time.Since(p.at) < every {
		return p.nodes
	}
	var nodes []wire.NodeStanding
	for _, r := range s.Tracker.Ask(ctx, fsm.Query{}, "") {
		n := s.WireNode(nil, &r.Member, r)
		nodes = append(nodes, wire.NodeStanding{
			ID: n.ID, Alive: r.Member.Alive || r.Member.Self, Voter: n.Voter, Leader: n.Leader, Healthy: n.Healthy,
			AppliedIndex: n.AppliedIndex, EnforcedIndex: n.EnforcedIndex, Problem: n.Problem,
		})
	}
	if ctx.Err() == nil { // else the members had no time to answer, and other streams should ask again
		p.nodes, p.at = nodes, time.Now()
	}
	return nodes
}

// teller sends the status of the fleet to one stream.
type teller struct {
	s      *Resource
	scope  fsm.Scope // of the caller
	next   time.Time // time of the next check
	sentAt time.Time
	last   wire.Standing
	node   map[string]wire.NodeStanding
}

// due returns how long until the next check.
func (t *teller) due() time.Duration { return max(0, time.Until(t.next)) }

// tell sends changes of the status if a check is due. If nothing has changed for standingBeat, it sends an event without changes.
func (t *teller) tell(ctx context.Context, out *sseWriter) error {
	if t.due() > 0 {
		return nil
	}
	var nodes []wire.NodeStanding
	if api.ReadsAll(t.scope) { // others have no use for the state of single nodes
		nodes = t.s.statuses.of(ctx, t.s)
	}
	t.next = time.Now().Add(standingLook)
	now := t.s.standing()
	now.Nodes, now.Gone = t.changed(nodes)
	quiet := len(now.Nodes)+len(now.Gone) == 0 && sameStanding(&now, &t.last)
	if quiet && time.Since(t.sentAt) < standingBeat-standingLook/2 {
		return nil
	}
	t.last, t.sentAt = now, time.Now()
	data, err := json.Marshal(api.ShownTo(t.scope, now))
	if err != nil {
		return err
	}
	return out.send("event: " + wire.EventStanding + "\ndata: " + string(data) + "\n\n")
}

func sameStanding(a, b *wire.Standing) bool {
	return a.Fleet == b.Fleet && a.Epoch == b.Epoch && a.Index == b.Index && a.CommitIndex == b.CommitIndex && a.Leader == b.Leader &&
		a.Term == b.Term && a.Quorum == b.Quorum && a.CaughtUp == b.CaughtUp
}

// changed returns the members whose status differs from what was sent, and those that are gone.
func (t *teller) changed(nodes []wire.NodeStanding) (changed []wire.NodeStanding, gone []string) {
	changed, gone = []wire.NodeStanding{}, []string{}
	here := make(map[string]wire.NodeStanding, len(nodes))
	for _, n := range nodes {
		here[n.ID] = n
		if before, known := t.node[n.ID]; !known || before != n {
			changed = append(changed, n)
		}
	}
	for id := range t.node {
		if _, present := here[id]; !present {
			gone = append(gone, id)
		}
	}
	slices.SortFunc(gone, strings.Compare)
	t.node = here
	return changed, gone
}

// standing returns the status of this node, without the other members.
func (s *Resource) standing() wire.Standing {
	st := s.Opts.Backend.Status()
	age := s.Age(st)
	v := s.Opts.Backend.View()
	out := wire.Standing{
		Type: wire.EventStanding, At: s.Now().UTC(), Node: st.Node, Version: s.Opts.Version, Index: v.Index(), CommitIndex: st.CommitIndex,
		Leader: st.Leader, Term: st.Term, Quorum: st.Quorum, CaughtUp: st.CaughtUp, AgeMS: age,
	}
	if f, ok := v.Fleet(); ok {
		out.Fleet, out.Epoch = f.ID, f.Epoch
	}
	return out
}
