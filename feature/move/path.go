package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	// The paths are tested every pathInterval. While one is broken, they are tested every brokenInterval.
	pathInterval, brokenInterval = 5 * time.Second, 500 * time.Millisecond
	// pathRounds is how many test frames in a row must be lost before a path counts as broken. With fewer, a busy node could seem cut off.
	pathRounds = 10
	// pathTime limits one test.
	pathTime = 6 * time.Second
)

// outage describes a path that carries no packets.
type outage struct {
	why string
	vms []string // that use the path
}

// watchPaths tests whether the links in use still carry packets, until ctx ends. A home node may well answer while its links are broken,
// for example by a new firewall rule. All links to one bridge of a home node take the same path, so only the oldest is tested.
func (m *mover) watchPaths(ctx context.Context) error {
	received := map[uint32]uint64{} // by link: how many packets its tunnel had received at the last test
	round := func(ctx context.Context) (time.Duration, error) {
		paths := map[state.Home][]state.StoredLink{}
		for _, l := range inUse(m.node.ID, state.Links(m.node.View()), topology.New(m.node.Links.All())) {
			paths[l.Home] = append(paths[l.Home], l)
		}
		var wg sync.WaitGroup
		var mu sync.Mutex // guards broken
		broken, before := map[state.Home]outage{}, received
		received = map[uint32]uint64{}
		for home, links := range paths {
			oldest := &links[0]
			s, err := m.kernel.Statistics(oldest.TunnelName())
			if err != nil {
				continue // reconcile makes the tunnel again
			}
			received[oldest.Number] = s.RxPackets
			wg.Go(func() {
				defer supervise.Recover(ctx)
				o := outage{why: m.testPath(ctx, oldest, s.RxPackets == before[oldest.Number])}
				if o.why == "" {
					return
				}
				for i := range links {
					o.vms = append(o.vms, links[i].VM)
				}
				mu.Lock()
				defer mu.Unlock()
				broken[home] = o
			})
		}
		wg.Wait()
		m.setBroken(broken)
		if len(broken) > 0 {
			return brokenInterval, nil
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Reconcile: round, Delay: pathInterval, Every: pathInterval, While: hasLinks}.Run(ctx)
}

// testPath returns in which direction frames are lost in a link. It returns "" if none are, or if the home node's agent can't be asked:
// links work without it, and watchHomes notices a node that fails. If the test takes too long, the last result stays.
func (m *mover) testPath(ctx context.Context, l *state.StoredLink, silent bool) (why string) {
	ctx, cancel := context.WithTimeout(ctx, m.node.Distance.Sequence(pathTime, 2*pathRounds))
	defer cancel()
	err := m.testSmall(ctx, l, silent)
	if err == nil {
		err = m.testFullSize(ctx, l, pathRounds)
	}
	if loss, lost := errors.AsType[lossError](err); lost {
		return loss.Error()
	}
	if err != nil && m.outOfTime(ctx) {
		return m.brokenPath(l.Home)
	}
	return ""
}

// testSmall sends small frames through a link to this node, and returns a lossError if they do not arrive. A small frame to this node is a
// broadcast. So it is sent only if the link is silent: if its tunnel has received nothing since the last test.
func (m *mover) testSmall(ctx context.Context, l *state.StoredLink, silent bool) error {
	intoTunnel := func(frame []byte) error { return sendIntoTunnel(l, frame) }
	if heard, err := m.passes(ctx, l, pathRounds, ether.MinFrameSize, intoTunnel); !heard {
		return cmp.Or(err, m.nothingArrivesAtHome(l))
	}
	if !silent {
		return nil
	}
	if heard, err := m.hears(ctx, pathRounds, l.Entry(), endOf(l.Number)); !heard {
		return cmp.Or(err, m.nothingArrivesHere(l))
	}
	return nil
}

// describe says which VMs a broken path cuts off, and why.
func (o outage) describe(home state.Home) string {
	const shown = 3
	vms := text.FirstFew(o.vms, shown, ", ")
	return fmt.Sprintf("%s can't reach %s of %s any more: %s", vms, home.Bridge, home.Node, o.why)
}

func (m *mover) setBroken(broken map[state.Home]outage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for home, o := range broken {
		if m.broken[home].why != o.why {
			m.node.Log.Warn("the path of tunnels is broken", "err", o.describe(home))
		}
	}
	m.broken = broken
}

// brokenPath returns why the links to a home bridge do not work, "" if they do.
func (m *mover) brokenPath(home state.Home) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.broken[home].why
}

// brokenPaths describes all broken paths, for the status.
func (m *mover) brokenPaths() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []string
	for home, o := range m.broken {
		all = append(all, o.describe(home))
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}
