package move

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	// homeInterval is how often a home node is checked, and homeTimeout how long it may take to answer. After homeMisses failures in a row,
	// another node takes its place.
	homeInterval, homeTimeout, homeMisses = 500 * time.Millisecond, 450 * time.Millisecond, 3
	// takeoverTime limits the attempt with one spare.
	takeoverTime = 2 * time.Second
)

// watchHomes lets another node take the place of a home node that fails, until ctx ends.
func (m *mover) watchHomes(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	homes := map[string]*health{}    // by node
	looked := map[uint32]time.Time{} // when spares were looked for, by link
	tick := time.NewTicker(homeInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		view, now, used := m.node.View(), time.Now(), map[string]bool{}
		for _, l := range inUse(m.node.ID, stored(view), newInterfaces(m.node.Links.All())) {
			used[l.Home.Node] = true
			h := homes[l.Home.Node]
			if h == nil {
				h = &health{}
				homes[l.Home.Node] = h
			}
			failing := taskTakeOver + l.id()
			switch remedyFor(&l, h.failed(), leaves(view, l.Home.Node), now.Sub(looked[l.number])) {
			case otherHome:
				m.tasks.Try(ctx, failing, func(ctx context.Context) error { return m.takeOver(ctx, &l) })
			case newSpares:
				looked[l.number] = now
				m.tasks.Try(ctx, taskSpares+l.id(), func(ctx context.Context) error { return m.findSpares(ctx, &l) })
			case nothing:
				m.tasks.Keep(func(name string, _ bool) bool { return name != failing }) // the home node is back
			}
		}
		for node, h := range homes {
			if !used[node] {
				delete(homes, node)
				m.setDelay(node, 0)
				continue
			}
			if n, known := view.Node(node); known {
				h.check(ctx, &wg, n.Address, func(d time.Duration) { m.setDelay(node, d) })
			}
		}
	}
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
func remedyFor(l *numbered, failed, leaving bool, looked time.Duration) remedy {
	switch {
	case !failed && l.Gateway == nil && (looked > spareLifetime || len(l.Spares) == 0 && looked > spareInterval):
		return newSpares
	case failed || leaving:
		return otherHome
	}
	return nothing
}

// leaves reports whether a node is about to leave the fleet, or has left it.
func leaves(view *fsm.View, node string) bool {
	n, known := view.Node(node)
	return !known || n.State == fsm.NodeDrained || n.State == fsm.NodeRetired
}

// health is what this node knows of a home node. Links need no agent, so only the kernel of the home node counts: it accepts or refuses
// connections to the port of its agent. A kernel that does neither is dead or can't be reached.
type health struct {
	mu     sync.Mutex
	busy   bool
	misses int
}

func (h *health) failed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.misses >= homeMisses
}

func (h *health) check(ctx context.Context, wg *sync.WaitGroup, address string, answered func(time.Duration)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy {
		return
	}
	h.busy = true
	wg.Go(func() {
		began := time.Now()
		ok := lives(ctx, address)
		if ok {
			answered(time.Since(began))
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.busy = false
		if h.misses++; ok {
			h.misses = 0
		}
	})
}

// lives reports whether a kernel answers at a TCP address.
func lives(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: homeTimeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}

// takeOver connects a VM through the first spare that works. The old link is removed later, see superseded.
func (m *mover) takeOver(ctx context.Context, l *numbered) error {
	failed := fmt.Errorf("%s, which connects VM %s with its home segment, fails or is drained, and no other node there is known",
		l.Home.Node, l.VM)
	for _, spare := range l.Spares {
		if leaves(m.node.View(), spare.Node) {
			continue
		}
		replacement := numbered{Link: l.Link}
		replacement.Away = End{}
		replacement.setHome(spare)
		if err := m.store(ctx, &replacement); err != nil { // waits for a new leader if the home node was the leader
			return err
		}
		limited, cancel := context.WithTimeout(ctx, takeoverTime)
		err := m.test(limited, &replacement)
		cancel()
		if err == nil {
			m.node.Log.Warn("another node of a VM's home segment has taken over", "vm", l.VM, "failed", l.Home.Node, "home", spare.Node)
			return nil
		}
		failed = fmt.Errorf("%s, which connects VM %s with its home segment, fails or is drained, and %s can't take over: %w",
			l.Home.Node, l.VM, spare.Node, err)
		if err := m.remove(ctx, &replacement); err != nil {
			return err
		}
	}
	return failed
}
