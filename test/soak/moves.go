package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// The ways in which the nodes learn of a migration.
const (
	orderly   = "orderly"        // expected and bound at the destination, moved, running there, gone at the source
	slow      = "source late"    // the source still reports the guest for a long time
	late      = "news late"      // the guest is at the destination and sends long before any node reports it
	unsaid    = "incoming lost"  // the destination does not report that the guest is coming
	reordered = "news reordered" // the guest is reported as running before it is reported as incoming, and before its interface is there
	gone      = "gone first"     // the source forgets the guest before the destination knows it
	doubled   = "news doubled"   // every report is repeated, even when it is no longer true
	unnoticed = "running lost"   // the notification that the guest runs is lost
	live      = "live"           // libvirt reports the migration
	aborted   = "aborted"        // the migration is aborted
)

// kinds returns the kinds of moves. The number of times that one is listed is its weight.
func kinds() []string {
	return []string{orderly, orderly, orderly, orderly, slow, slow, late, late, unsaid, unsaid, reordered, reordered, gone, gone, doubled,
		doubled, aborted, aborted, unnoticed}
}

// Time within which the registry must be right, once both nodes were told, their agents run, and there is a leader.
const (
	rightWithin = time.Second
	// rescan is how often the driver of the light guests reads all files, even without a notification.
	rescan = 5 * time.Second
)

// move is one planned migration.
type move struct {
	guest string // VM id
	hop   int    // how many nodes further the guest moves, 1 or more
	kind  string
	delay time.Duration // of the late report
}

// plan returns random moves, which depend only on the seed. Each guest moves once before any guest moves again.
func plan(seed uint64, n, nodes int, guests []spot) []move {
	rnd := rand.New(rand.NewPCG(seed, 1))
	all := kinds()
	var out []move
	for len(out) < n {
		for _, i := range rnd.Perm(len(guests)) {
			out = append(out, move{
				guest: guests[i].guest, hop: 1 + rnd.IntN(nodes-1), kind: all[rnd.IntN(len(all))],
				delay: 100*time.Millisecond + time.Duration(rnd.IntN(700))*time.Millisecond,
			})
		}
	}
	return out[:n]
}

// gap is a time in which a guest's packets may be lost because of its move.
type gap struct{ from, to int64 }

// moved is the result of a move.
type moved struct {
	move
	gap
	// took is how long a node had the wrong place in its registry although it could know the right one. whole also counts the time in which it
	// could not. Both are 0 if no node was asked.
	took, whole time.Duration
	down        bool // meanwhile, the agent of the source or the destination was down
}

// away reports whether the guest's interface was connected to no node at a time. That is not known for a live migration by libvirt.
func (m moved) away(at int64) bool { return m.kind != live && m.from <= at && at <= m.to }

// movers makes several moves at a time.
type movers struct {
	*storm
	agents bool // agents run, and must be told and asked

	mu       sync.Mutex
	busy     map[string]*sync.Mutex // by guest
	done     []moved
	failures []string
}

// run makes all moves, nearly in their order.
func (m *movers) run(ctx context.Context, moves []move) error {
	m.busy = map[string]*sync.Mutex{}
	for _, mv := range moves {
		m.busy[mv.guest] = &sync.Mutex{}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next := make(chan move)
	var wg sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		wg.Go(func() {
			for mv := range next {
				m.busy[mv.guest].Lock()
				err := m.one(ctx, mv)
				m.busy[mv.guest].Unlock()
				if err != nil && errs[i] == nil {
					errs[i] = fmt.Errorf("move of %s (%s): %w", mv.guest, mv.kind, err)
					cancel()
				}
			}
		})
	}
	for i, mv := range moves {
		if i%max(len(moves)/10, 1) == 0 {
			m.progress(i, len(moves))
		}
		select {
		case next <- mv:
		case <-ctx.Done():
		}
	}
	close(next)
	wg.Wait()
	return errors.Join(errs...)
}

func (m *movers) progress(i, of int) {
	sent, received := m.traffic.watched()
	line := fmt.Sprintf("%d of %d moves, %d packets sent, %d received", i, of, sent, received)
	if m.agents {
		kills, blocks := m.faults.count(), m.blocks.count()
		line += fmt.Sprintf(", %d agents killed, %d blocks made", kills, blocks)
	}
	m.say("%s", line)
}

// ends returns the guest of a move, with its present node, and the destination.
func (l *storm) ends(mv move) (fleet.Guest, string, error) {
	g, err := l.rig.Guest(mv.guest)
	at := slices.IndexFunc(l.hosts, func(h spot) bool { return h.where == g.Node })
	return g, l.hosts[(at+mv.hop)%len(l.hosts)].where, err
}

// one makes one move, and waits until the registry is right.
func (m *movers) one(ctx context.Context, mv move) error {
	g, to, err := m.ends(mv)
	if err != nil {
		return err
	}
	result := moved{move: mv}
	doneAt, err := m.make(ctx, &result, g.Node, to)
	if err != nil {
		return err
	}
	if m.agents {
		at := to
		if mv.kind == aborted {
			at = g.Node
		}
		right, err := m.registry(ctx, mv.guest, at)
		if err != nil {
			return err
		}
		m.check(&result, doneAt, right, g.Node, to)
	}
	m.mu.Lock()
	m.done = append(m.done, result)
	m.mu.Unlock()
	return nil
}

// check judges how long each node had the wrong place of a guest in its registry. Only time counts in which the agents of the source, the
// destination and the node itself run and know a leader, and the machine does not pause.
func (m *movers) check(mv *moved, doneAt time.Time, right map[string]time.Time, from, to string) {
	for node, at := range right {
		since, down := m.faults.well(doneAt, at, from, to, node)
		mv.took, mv.whole = max(mv.took, m.pauses.Ran(since, at)), max(mv.whole, at.Sub(doneAt))
		if node == from || node == to {
			mv.down = mv.down || down
		}
	}
	limit := rightWithin
	if mv.kind == unnoticed {
		limit += rescan
	}
	if mv.took > limit {
		m.mu.Lock()
		m.failures = append(m.failures, fmt.Sprintf("%s from %s to %s (%s), told at %s: the registry was right after %v", mv.guest, from, to,
			mv.kind, clock(doneAt.UnixNano()), mv.took.Round(time.Millisecond)))
		m.mu.Unlock()
	}
}

// make makes the steps of a move, in the order and at the times of its kind. It returns when the last node was told.
func (m *movers) make(ctx context.Context, mv *moved, from, to string) (doneAt time.Time, err error) {
	var bound time.Time
	tell := func(node, phase string) func() error {
		return func() error { return m.rig.Tell(mv.guest, node, phase) }
	}
	forget := func(node string) func() error { return func() error { return m.rig.Forget(mv.guest, node) } }
	wait := func() error { return pause(ctx, mv.delay) }
	arm := func() (err error) {
		bound, err = m.arm(ctx, mv.guest, to)
		return err
	}
	wire := func() error {
		detached, attached, err := m.rig.MoveWire(ctx, mv.guest, to)
		mv.gap = gap{detached.UnixNano(), attached.UnixNano()}
		m.ledger.arrive(mv.guest, to, detached, attached, bound)
		return err
	}
	incoming, running := tell(to, "incoming"), tell(to, "running")
	var steps []func() error
	switch mv.kind {
	case orderly:
		steps = append(steps, incoming, arm, wire, running, forget(from))
	case slow:
		steps = append(steps, incoming, arm, wire, running, wait, forget(from))
	case late:
		steps = append(steps, wire, wait, incoming, wait, running, forget(from))
	case unsaid:
		steps = append(steps, wire, running, forget(from))
	case reordered:
		steps = append(steps, running, incoming, wire, running, forget(from))
	case gone:
		release := func() error { m.ledger.release(mv.guest, time.Now()); return nil }
		steps = append(steps, incoming, release, forget(from), wire, wait, running)
	case doubled:
		steps = append(steps, incoming, incoming, wire, running, tell(from, "running"), incoming, running, running, forget(from), forget(from))
	case unnoticed:
		quietly := func() error { return m.rig.TellUnnoticed(mv.guest, to, "running") }
		steps = append(steps, incoming, arm, wire, quietly, forget(from))
	case aborted:
		steps = append(steps, incoming, arm, wait, forget(to))
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return doneAt, err
		}
	}
	return time.Now(), nil
}

// arm waits until the destination has bound the interface of a guest, as a hypervisor with our hook does before it lets a guest in. It
// returns a time from which that is certain. If the agent does not run, the guest is let in all the same, and the time is zero.
func (m *movers) arm(ctx context.Context, guest, node string) (bound time.Time, err error) {
	if !m.agents {
		return bound, nil
	}
	err = fleet.Until(ctx, time.Second, 10*time.Millisecond, func() error {
		vm, err := m.ask(ctx, node, guest)
		if err != nil {
			return err
		}
		if vm.Node != node && vm.Destination != node {
			return errors.New("not armed")
		}
		return m.enforced(ctx, node, vm.Revision)
	})
	if err != nil {
		return bound, ctx.Err()
	}
	return time.Now(), nil
}

// ask asks a node once, with a short limit, because an agent that is down must not delay the others.
func (m *movers) ask(ctx context.Context, node, guest string) (client.VM, error) {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	return m.rig.Clients[node].VM(ctx, guest)
}

// enforced returns an error if a node's kernel does not enforce the state of a log index yet.
func (m *movers) enforced(ctx context.Context, node string, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	st, err := m.rig.Clients[node].Status(ctx)
	if err == nil && st.NodeEnforcedIndex < index {
		err = fmt.Errorf("%s enforces index %d, not %d", node, st.NodeEnforcedIndex, index)
	}
	return err
}

// registry waits until the registry of every node says that the guest runs on the given node and does not migrate. It returns, by node,
// when that was the case.
func (m *movers) registry(ctx context.Context, guest, node string) (right map[string]time.Time, err error) {
	nodes := m.rig.Nodes()
	at, revisions, errs := make([]time.Time, len(nodes)), make([]uint64, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			errs[i] = fleet.Until(ctx, patience, 20*time.Millisecond, func() error {
				vm, err := m.ask(ctx, n.Name, guest)
				if err == nil && (vm.Node != node || vm.State != "running" || vm.Destination != "") {
					err = fmt.Errorf("%s has %s %s on %s (destination %q), not running on %s", n.Name, guest, vm.State, vm.Node, vm.Destination, node)
				}
				revisions[i] = vm.Revision
				return err
			})
			at[i] = time.Now()
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	right = map[string]time.Time{}
	for i, n := range nodes {
		right[n.Name] = at[i]
	}
	enforced := func() error { return m.enforced(ctx, node, slices.Max(revisions)) }
	if err := fleet.Until(ctx, patience, 10*time.Millisecond, enforced); err != nil {
		return right, err
	}
	m.ledger.bind(guest, time.Now())
	return right, nil
}
