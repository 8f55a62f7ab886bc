package move

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/loop"
)

const (
	// pathInterval is the time between two tests of the paths, and brokenInterval that time while a path is broken.
	pathInterval, brokenInterval = 5 * time.Second, 500 * time.Millisecond
	// pathRounds is how often a node listens for a frame before a path counts as broken. A busy node must not raise a false alarm.
	pathRounds = 10
	// pathTime limits one test.
	pathTime = 4 * time.Second
)

// watchPaths tests whether the links in use still carry packets, until ctx ends. A home node may well answer while its links are broken,
// for example by a new firewall rule. All links to one bridge of a home node take the same path, so one of them is tested.
func (m *mover) watchPaths(ctx context.Context) error {
	received := map[uint32]uint64{} // by link: how many packets its tunnel had received at the last test
	for pause := pathInterval; loop.Sleep(ctx, pause); {
		tested := map[Home]numbered{}
		for _, l := range inUse(m.node.ID, stored(m.node.View()), newInterfaces(m.node.Links.All())) {
			tested[l.Home] = l
		}
		var wg sync.WaitGroup
		var mu sync.Mutex // guards broken
		broken, before := map[Home]string{}, received
		received = map[uint32]uint64{}
		for home, l := range tested {
			s, err := m.kernel.statistics(l.tunnelName())
			if err != nil {
				continue // reconcile makes the tunnel again
			}
			received[l.number] = s.RxPackets
			wg.Go(func() {
				if err := m.testPath(ctx, &l, s.RxPackets == before[l.number]); err != nil {
					mu.Lock()
					defer mu.Unlock()
					broken[home] = fmt.Sprintf("links to %s of %s have stopped working: %v", home.Bridge, home.Node, err)
				}
			})
		}
		wg.Wait()
		m.setBroken(broken)
		if pause = pathInterval; len(broken) > 0 {
			pause = brokenInterval
		}
	}
	return nil
}

// testPath returns an error if frames are lost in a link. It returns nil if that can't be found out: links work without the agent of their
// home node, and watchHomes notices a node that fails. The direction to this node needs a broadcast, so it is tested only if the link is
// silent.
func (m *mover) testPath(ctx context.Context, l *numbered, silent bool) error {
	ctx, cancel := context.WithTimeout(ctx, pathTime)
	defer cancel()
	q := l.hearAtHome()
	frame := q.Token.frame(hardware(l.number, macBridge))
	copy(frame, hardware(l.number, macTunnel)) // sent to the tunnel at home, because the segment need not see it
	toHome := func() error { return send(l.tunnelName(), func(net.HardwareAddr) []byte { return frame }) }
	if heard, err := within(pathRounds, func() (bool, error) { return m.arrives(ctx, l.Home.Node, q, toHome) }); !heard && err == nil {
		return l.nothingArrivesAtHome()
	}
	if !silent {
		return nil
	}
	if heard, err := m.hears(ctx, pathRounds, l.entry(), m.segment(l.number)); !heard && err == nil {
		return l.nothingArrivesHere()
	}
	return nil
}

func (m *mover) setBroken(broken map[Home]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for home, why := range broken {
		if m.broken[home] != why {
			m.node.Log.Warn("VMs do not reach their home segment", "err", why)
		}
	}
	m.broken = broken
}

// brokenPath returns why the links to a home bridge do not work, "" if they do.
func (m *mover) brokenPath(home Home) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.broken[home]
}

// brokenPaths is brokenPath for all home bridges.
func (m *mover) brokenPaths() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Join(slices.Sorted(maps.Values(m.broken)), "; ")
}
