package move

import (
	"cmp"
	"context"
	"math/bits"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

const (
	// maxSpares is the largest number of spares of a link, and maxAsked the largest number of nodes that are asked for one purpose.
	maxSpares, maxAsked = 3, 16
	// spareInterval is how often spares are looked for while a link has none, and spareLifetime how often otherwise: networks change.
	spareInterval, spareLifetime = 5 * time.Second, 10 * time.Minute
	// firstSparesTime limits the search for spares while a migration waits, and sparesTime every other search.
	firstSparesTime, sparesTime = 300 * time.Millisecond, time.Second
)

// candidates returns the nodes that may be in the segment of a home node, those with the closest addresses first.
func candidates(view *fsm.View, l *numbered) []string {
	type candidate struct {
		node   string
		common int // leading bits of the addresses that are equal
	}
	var all []candidate
	for n := range view.Nodes() {
		if n.State != fsm.NodeRetired && n.State != fsm.NodeDrained && n.ID != l.Home.Node && n.ID != l.Away.Node {
			closest := 0
			for _, a := range n.Addresses {
				closest = max(closest, common(a, l.Home.Address))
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

func common(a, b netip.Addr) int {
	if a.Is4() != b.Is4() {
		return 0
	}
	x, y := a.AsSlice(), b.AsSlice()
	for i := range x {
		if d := x[i] ^ y[i]; d != 0 {
			return 8*i + bits.LeadingZeros8(d)
		}
	}
	return 8 * len(x)
}

// spares returns the nodes that could replace a link's home node: those whose bridge receives a broadcast of the home node. A known spare
// that does not answer within the limit is kept, at the end of the list, because its agent may only be restarting.
func (m *mover) spares(ctx context.Context, l *numbered, limit time.Duration) ([]Home, error) {
	listening, stop := context.WithTimeout(ctx, limit)
	defer stop()
	t, nodes := newToken(), candidates(m.node.View(), l)
	answers := make([]*hearAnswer, len(nodes))
	var listeners, sender sync.WaitGroup
	for i, node := range nodes {
		listeners.Go(func() { answers[i], _ = ask(listening, m, node, askHear, hearQuestion{Token: t}) })
	}
	var err error
	sender.Go(func() { // repeat the broadcast, because each node begins to listen at another moment
		for err == nil && loop.Sleep(listening, hearTime/10) {
			_, err = ask(ctx, m, l.Home.Node, askSend, sendQuestion{Bridge: l.Home.Bridge, Token: t})
		}
	})
	listeners.Wait()
	stop()
	sender.Wait()

	var found, silent []Home
	for i, a := range answers {
		known := slices.IndexFunc(l.Spares, func(h Home) bool { return h.Node == nodes[i] })
		switch {
		case a == nil && known >= 0:
			silent = append(silent, l.Spares[known])
		case a != nil && a.Bridge != "" && a.Address.Is4() == l.Home.Address.Is4():
			found = append(found, Home{End: End{Node: nodes[i], Address: a.Address}, Bridge: a.Bridge})
		}
	}
	slices.SortFunc(found, func(a, b Home) int { return cmp.Compare(a.Node, b.Node) })
	all := slices.Concat(found, silent)
	return all[:min(len(all), maxSpares)], err
}

// firstSpares looks for the spares of a new link before the VM arrives. The search needs the home node, so it is too late once that node
// has failed. The search is short, because the migration waits for it; watchHomes later finds spares that it missed.
func (m *mover) firstSpares(ctx context.Context, l numbered) []Home {
	l.Away = End{Node: m.node.ID}
	spares, _ := m.spares(ctx, &l, firstSparesTime) // m.test reports it later if the home node does not answer
	return spares
}

// findSpares keeps the spares of a link up to date.
func (m *mover) findSpares(ctx context.Context, l *numbered) error {
	spares, err := m.spares(ctx, l, sparesTime)
	if err != nil || slices.Equal(spares, l.Spares) {
		return err
	}
	updated := *l
	updated.Spares = spares
	return m.put(ctx, &updated, l.revision)
}
