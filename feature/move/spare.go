package move

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// maxSpares is the largest number of spares of a link, and maxAsked the largest number of nodes that are asked in one search.
	maxSpares, maxAsked = 3, 16
	// spareInterval is how often spares are looked for while a link has none, and spareLifetime how often otherwise: networks change.
	spareInterval, spareLifetime = 5 * time.Second, 10 * time.Minute
	// firstSparesTime limits the search for spares while a migration waits, and sparesTime every other search.
	firstSparesTime, sparesTime = 300 * time.Millisecond, time.Second
)

// candidates returns the nodes that may be in the segment of a home node, those with the closest addresses first.
func candidates(view *fsm.View, l *state.StoredLink) []string {
	type candidate struct {
		node   string
		common int // leading bits of the addresses that are equal
	}
	var all []candidate
	for n := range view.Nodes() {
		if n.State != fsm.NodeRetired && n.State != fsm.NodeDrained && n.ID != l.Home.Node && n.ID != l.Away.Node {
			closest := 0
			for _, a := range n.Addresses {
				closest = max(closest, state.CommonBits(a, l.Home.Address))
			}
			all = append(all, candidate{n.ID, closest})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Or(b.common-a.common, cmp.Compare(a.node, b.node)) })
	var nodes []string
	for _, c := range all[:min(len(all), maxAsked)] {
		nodes = append(nodes, c.node)
	}
	return nodes
}

// spares returns the nodes that could replace a link's home node. A known spare is given up only after several searches: a busy home node
// may send its broadcast too late, and once that node has failed, no search can find the spare again.
func (m *mover) spares(ctx context.Context, l *state.StoredLink, limit time.Duration) (found []state.Home, err error) {
	_, err = within(rounds, func() (complete bool, err error) {
		found, err = m.searchSpares(ctx, l, limit)
		return len(found) >= len(l.Spares), err
	})
	return found, err
}

// searchSpares returns the nodes whose bridge receives a broadcast of the home node. A known spare that does not answer within the limit is
// kept, at the end of the list, because its agent may only be restarting.
func (m *mover) searchSpares(ctx context.Context, l *state.StoredLink, limit time.Duration) ([]state.Home, error) {
	listeners := fanout.Nodes{IDs: candidates(m.node.View(), l), Call: m.node.Ask, Timeout: limit}
	if len(listeners.IDs) == 0 {
		return nil, nil
	}
	token, stop, err := m.broadcast(ctx, l.Home)
	if err != nil {
		return nil, err
	}
	answers, silent := fanout.Ask(ctx, listeners, protocol.AskHear, protocol.HearQuestion{Token: token})
	err = stop()
	var all []state.Home
	for _, a := range answers {
		spare := state.Home{End: state.End{Node: a.Node, Address: a.Answer.Address}, Bridge: a.Answer.Bridge, Wiring: a.Answer.Wiring}
		if spare.Bridge != "" && spare.Address.Is4() == l.Home.Address.Is4() && credible(l, spare) {
			all = append(all, spare)
		}
	}
	for _, s := range silent {
		if known := slices.IndexFunc(l.Spares, func(h state.Home) bool { return h.Node == s.Node }); known >= 0 {
			all = append(all, l.Spares[known])
		}
	}
	return all[:min(len(all), maxSpares)], err
}

// prove returns nil if a spare is still in the segment of a link. The best proof is a frame of the home node. Without one, the spare must
// have the same uplinks as when it last heard the home node, and one of the segment's routers must answer there.
func (m *mover) prove(ctx context.Context, l *state.StoredLink, spare state.Home, homeWorks bool) error {
	if !credible(l, spare) {
		return fmt.Errorf("%s of %s is not proven to be in the segment", spare.Bridge, spare.Node)
	}
	if homeWorks {
		if heard, err := m.spareHears(ctx, l.Home, spare); heard {
			return nil
		} else if err == nil {
			return fmt.Errorf("%s of %s does not hear the segment any more", spare.Bridge, spare.Node)
		}
	}
	routers := withoutVMs(m.node.View(), l.Routers)
	s, surveyed, err := m.surveyAt(ctx, spare.Node, protocol.SurveyQuestion{Place: spare.Bridge, Routers: routers})
	_, answers := sharedRouter(routers, s.Routers)
	switch {
	case err != nil || !surveyed:
		return err
	case !s.Uplink:
		return fmt.Errorf("%s of %s has no uplink", spare.Bridge, spare.Node)
	case len(routers) > 0 && !answers:
		return fmt.Errorf("the segment's router %v does not answer at %s of %s", routers[0].Address, spare.Bridge, spare.Node)
	case rewired(spare.Wiring, s.Wiring):
		return fmt.Errorf("the uplinks of %s of %s have changed from %q to %q", spare.Bridge, spare.Node, spare.Wiring, s.Wiring)
	}
	return nil
}

// spareHears reports whether a spare receives a broadcast of the home node at its place.
func (m *mover) spareHears(ctx context.Context, home, spare state.Home) (bool, error) {
	return within(rounds, func() (bool, error) {
		token, stop, err := m.broadcast(ctx, home)
		if err != nil {
			return false, err
		}
		answer, err := ask(ctx, m, spare.Node, protocol.AskHear, protocol.HearQuestion{Token: token})
		if err := cmp.Or(err, stop()); err != nil {
			return false, err
		}
		return answer.Bridge == spare.Bridge, nil
	})
}

// broadcast makes a home node send a test frame again and again, because each node begins to listen at another moment. It returns once the
// first frame was sent. stop ends the broadcast, and returns an error if it has broken off.
//
// The requests overlap: a round trip to a distant home node takes longer than its neighbours listen.
func (m *mover) broadcast(ctx context.Context, home state.Home) (token ether.Token, stop func() error, err error) {
	q := protocol.SendQuestion{Bridge: home.Bridge, Token: ether.NewToken()}
	send := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Call(minHearTime))
		defer cancel()
		_, err := ask(ctx, m, home.Node, protocol.AskSend, q)
		return err
	}
	if err := send(ctx); err != nil {
		return token, nil, err
	}
	sending, cancel := context.WithCancelCause(ctx)
	var senders sync.WaitGroup
	senders.Go(func() {
		defer supervise.Recover(ctx)
		for loop.Sleep(sending, protocol.HearTime/5) {
			senders.Go(func() {
				defer supervise.Recover(ctx)
				if err := send(sending); err != nil {
					cancel(err)
				}
			})
		}
	})
	return q.Token, func() error {
		defer senders.Wait()
		defer cancel(nil)
		return context.Cause(sending)
	}, nil
}

// firstSpares looks for the spares of a new link before the VM arrives. The search needs the home node, so it is too late once that node
// has failed. The search is short, because the migration waits for it; watchHomes later finds spares that it missed.
func (m *mover) firstSpares(ctx context.Context, l state.StoredLink) []state.Home {
	l.Away = state.End{Node: m.node.ID}
	// A dead node must not use up the arrival's time.
	limit := min(m.node.Distance.Call(firstSparesTime), shareOf(ctx, 5, firstSparesTime))
	spares, _ := m.spares(ctx, &l, limit) // m.test reports it later if the home node does not answer
	if len(spares) == 0 && len(candidates(m.node.View(), &l)) > 0 {
		spares, _ = m.spares(ctx, &l, limit) // a busy node may have missed the first search
	}
	return spares
}

// findSpares keeps the spares of a link up to date, and what is known of its segment.
func (m *mover) findSpares(ctx context.Context, l *state.StoredLink) (err error) {
	updated := *l
	if updated.Spares, err = m.spares(ctx, l, m.node.Distance.Call(sparesTime)); err != nil {
		return err
	}
	q := protocol.SurveyQuestion{Place: l.Home.Bridge, Routers: l.Routers, Addresses: state.AddressesOf(m.node.View(), l.VM, l.MACs)}
	q.Search = len(l.Routers) == 0 && (l.Home.Wiring == "" || len(l.Spares) > 0) // without spares, this is called too often for a search
	s, surveyed, err := m.surveyAt(ctx, l.Home.Node, q)
	if err != nil {
		return err
	}
	if surveyed && isCutOff(l, m.node.View(), &s) {
		if !s.Uplink || len(updated.Spares) == 0 {
			return nil // the spares are still in the segment, although they do not hear this home node
		}
		if heard, err := m.spareHears(ctx, l.Home, updated.Spares[0]); !heard { // it may have lost the segment since the search
			return err
		}
		updated.Routers = nil // the segment has other routers now
	}
	noteSurvey(&updated, &s)
	if slices.Equal(updated.Spares, l.Spares) && slices.Equal(updated.Routers, l.Routers) && updated.Home == l.Home {
		return nil
	}
	return m.amendLink(ctx, l.Number, func(now *state.Link) {
		now.Spares, now.Routers, now.Home.Wiring = updated.Spares, updated.Routers, updated.Home.Wiring
	})
}

// isCutOff reports whether a survey of the home node shows that it has lost the segment: its uplink is down, or no router answers. Silent
// routers count only if the link has spares: without one, they can't be told from routers that were replaced.
func isCutOff(l *state.StoredLink, view *fsm.View, s *protocol.Survey) bool {
	routers := withoutVMs(view, l.Routers)
	_, answers := sharedRouter(routers, s.Routers)
	return l.Home.Wiring != "" && (!s.Uplink || len(l.Spares) > 0 && len(routers) > 0 && !answers)
}
