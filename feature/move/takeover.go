package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// homeInterval is how often a home node is checked, and homeTimeout how long it may take to answer. After homeMisses failures in a row,
	// another node takes its place.
	homeInterval, homeTimeout, homeMisses = 500 * time.Millisecond, 450 * time.Millisecond, 3
	// placeInterval is the pause after a home node has confirmed that it is still in its segment, before it is asked again.
	placeInterval = 2 * time.Second
	// takeoverTime limits the attempt with one spare.
	takeoverTime = 2 * time.Second
)

// watchHomes lets another node take the place of a home node that fails, until ctx ends.
func (m *mover) watchHomes(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	homes := map[string]*health{}      // by node
	places := map[state.Home]*health{} // whether the home nodes are still in their segments
	looked := map[uint32]time.Time{}   // when spares were looked for, by link
	round := func(ctx context.Context) (time.Duration, error) {
		view, now, used, usedPlaces := m.node.View(), time.Now(), map[string]bool{}, map[state.Home]bool{}
		for _, l := range inUse(m.node.ID, state.InForce(view, state.Links(view)), topology.New(m.node.Links.All())) {
			used[l.Home.Node] = true
			homes[l.Home.Node], places[l.Home] = cmp.Or(homes[l.Home.Node], &health{}), cmp.Or(places[l.Home], &health{})
			if !usedPlaces[l.Home] && l.Home.Wiring != "" {
				places[l.Home].check(ctx, &wg, placeInterval, func() bool { return m.inSegment(ctx, &l) })
			}
			usedPlaces[l.Home] = true
			failing, trouble := taskTakeOver+l.ID(), drained
			if homes[l.Home.Node].failed() {
				trouble = dead
			} else if places[l.Home].failed() {
				trouble = cutOff
			}
			look := func() {
				looked[l.Number] = now
				m.tasks.Try(ctx, taskSpares+l.ID(), func(ctx context.Context) error { return m.findSpares(ctx, &l) })
			}
			switch remedyFor(&l, trouble != drained, state.Leaves(view, l.Home.Node), now.Sub(looked[l.Number])) {
			case otherHome:
				m.tasks.Try(ctx, failing, func(ctx context.Context) error { return m.takeOver(ctx, &l, trouble) })
				if trouble == cutOff && now.Sub(looked[l.Number]) > spareInterval { // perhaps only the router was replaced
					look()
				}
			case newSpares:
				look()
			case nothing:
				m.tasks.Keep(func(name string, _ bool) bool { return name != failing }) // the home node is back
			}
		}
		maps.DeleteFunc(places, func(home state.Home, _ *health) bool { return !usedPlaces[home] })
		for node, h := range homes {
			if !used[node] {
				delete(homes, node)
				m.setDelay(node, 0)
				continue
			}
			if n, known := view.Node(node); known {
				h.check(ctx, &wg, 0, func() bool { return m.answers(ctx, n) })
			}
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Reconcile: round, Delay: homeInterval, Every: homeInterval, While: hasLinks}.Run(ctx)
}

// remedy is what must be done for a link.
type remedy int

const (
	nothing remedy = iota
	newSpares
	otherHome
)

// remedyFor returns what must be done for a link that a VM uses. failed and leaving are about its home node, and looked is the time since
// spares were looked for. Spares come first if the home node is drained, because it can still help to find them.
func remedyFor(l *state.StoredLink, failed, leaving bool, looked time.Duration) remedy {
	switch {
	case !failed && l.Gateway == nil && (looked > spareLifetime || len(l.Spares) == 0 && looked > spareInterval):
		return newSpares
	case failed || leaving:
		return otherHome
	}
	return nothing
}

// health counts how often in a row a check has failed.
type health struct {
	mu     sync.Mutex
	busy   bool
	passed time.Time
	misses int
}

func (h *health) failed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.misses >= homeMisses
}

// check runs a check in the background, unless one runs already, or has passed less than pause ago.
func (h *health) check(ctx context.Context, wg *sync.WaitGroup, pause time.Duration, passes func() bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy || time.Since(h.passed) < pause {
		return
	}
	h.busy = true
	wg.Go(func() {
		defer supervise.Recover(ctx)
		ok := passes()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.busy = false
		if h.misses++; ok {
			h.misses, h.passed = 0, time.Now()
		}
	})
}

// answers reports whether a home node works, and notes its delay. Links need no agent, so only the kernel counts: it accepts or refuses
// connections to the port of its agent. A kernel that does neither is dead or can't be reached.
func (m *mover) answers(ctx context.Context, home *fsm.Node) bool {
	began := time.Now()
	ok := lives(ctx, home.Address, m.distanceTo(home.ID).Dial(homeTimeout))
	if ok {
		m.setDelay(home.ID, time.Since(began))
	}
	return ok
}

// distanceTo returns the distance to a home node if it is known, so that a distant site does not delay a takeover between neighbours.
func (m *mover) distanceTo(node string) wan.Distance {
	if delay := m.delay(node); delay > 0 {
		return func() time.Duration { return delay }
	}
	return m.node.Distance
}

// inSegment returns false if the home node of a link says that it has lost the segment.
func (m *mover) inSegment(ctx context.Context, l *state.StoredLink) bool {
	ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(takeoverTime, rounds))
	defer cancel()
	view := m.node.View()
	s, surveyed, _ := m.surveyAt(ctx, l.Home.Node, protocol.SurveyQuestion{Place: l.Home.Bridge, Routers: withoutVMs(view, l.Routers)})
	return !surveyed || !isCutOff(l, view, &s)
}

// lives reports whether a kernel answers at a TCP address.
func lives(ctx context.Context, address string, timeout time.Duration) bool {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}

// trouble says why a home node must be replaced. It continues a sentence about the node.
type trouble string

const (
	dead    trouble = "fails"
	cutOff  trouble = "has lost its uplink or router there"
	drained trouble = "is drained"
)

// takeOver connects a VM through the first spare that is proven and works. The old link is removed later, see superseded.
func (m *mover) takeOver(ctx context.Context, l *state.StoredLink, why trouble) error {
	lost := fmt.Sprintf("%s, which connects VM %s with its home segment, %s", l.Home.Node, l.VM, why)
	failed := errors.New(lost + ", and no other node there is known")
	for _, spare := range l.Spares {
		if state.Leaves(m.node.View(), spare.Node) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(takeoverTime, rounds))
		err := m.prove(limited, l, spare, why == drained)
		cancel()
		if err == nil {
			err = m.replaceHome(ctx, l, spare)
		}
		if err == nil {
			m.node.Log.Warn("another node of a VM's home segment has taken over", "vm", l.VM, "failed", l.Home.Node, "home", spare.Node)
			return nil
		}
		failed = fmt.Errorf("%s, and %s can't take over: %w", lost, spare.Node, err)
	}
	return failed
}

// replaceHome makes a link to a spare, and removes it again if it does not work.
func (m *mover) replaceHome(ctx context.Context, l *state.StoredLink, spare state.Home) error {
	replacement := state.StoredLink{Link: l.Link}
	replacement.Away = state.End{}
	replacement.SetHome(spare)
	if err := m.store(ctx, &replacement); err != nil { // waits for a new leader if the home node was the leader
		return err
	}
	limited, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(takeoverTime, rounds))
	defer cancel()
	if err := m.test(limited, &replacement); err != nil {
		return errors.Join(err, m.remove(ctx, &replacement))
	}
	if err := m.amendLink(ctx, replacement.Number, func(now *state.Link) { now.Replaces = l.Home.Node }); err != nil {
		m.node.Log.Warn("a takeover is missing in the timeline", "vm", l.VM, "err", err)
	}
	return nil
}
