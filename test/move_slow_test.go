package test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

var moves = flag.Int("moves", 18, "number of moves in TestSlowAStormOfMovesBetweenSubnets")

// TestSlowAStormOfMovesBetweenSubnets moves guest1, and guest2, which is blocked, between subnets. In every third move, agents are killed
// or guest1's home node fails. No connection of guest1 may break, and no packet may reach or leave guest2.
//
//test:long it makes many moves, with faults
func TestSlowAStormOfMovesBetweenSubnets(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1})
	f := l.Flows(t)
	clients := f.Clients("guest1", "guest4") // any other guest could be on the home node
	all := clients.All()
	victims := slices.Concat(f.UDP("guest2", "guest4"), f.UDP("guest2", fleet.Outside))
	f.Passing(slices.Concat(all, victims))
	b, at := l.Block(t, "node-1", client.Target{VM: "guest2"})
	s := &shaker{lab: l, rnd: rand.New(rand.NewPCG(1, 35)), flows: f, clients: clients}
	for i := range *moves {
		began, fault := time.Now(), "nothing"
		to := s.next(t, nodes)
		switch {
		case i%9 == 8:
			fault, to = s.withoutHome(t)
		case i%3 == 2:
			fault = s.killAgents(t, to)
		default:
			s.move(t, to)
		}
		s.awaitMoved(t)
		f.Passing(all)
		silence, name := f.Silence(all, began)
		t.Logf("%d: to %s, killed: %s; the longest silence was %v, %s", i+1, to, fault, silence.Round(time.Millisecond), name)
	}
	t.Logf("%d attempts to migrate were refused, the last one: %v", s.refused, s.why)
	f.Unbroken(clients)
	f.Silent(victims, at)
	l.Lift(t, "node-1", b.ID)
	f.Passing(victims)
}

// nodes are all nodes of the fleet, and away those that are not in the segment of guest1 and guest2.
var (
	nodes = []string{"node-1", "node-2", "node-3", "node-4"}
	away  = nodes[2:]
)

// shaker moves guests while nodes fail.
type shaker struct {
	*lab
	rnd     *rand.Rand
	flows   *rig.Flows
	clients rig.Clients // of guest1
	refused int         // attempts to migrate
	why     error
}

// next returns a random next node for the guests.
func (s *shaker) next(t *testing.T, among []string) string {
	t.Helper()
	g, err := s.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	others := slices.DeleteFunc(slices.Clone(among), func(n string) bool { return n == g.Node })
	return others[s.rnd.IntN(len(others))]
}

// move migrates both guests to a node.
func (s *shaker) move(t *testing.T, to string) {
	t.Helper()
	for _, guest := range []string{"guest1", "guest2"} {
		if g, err := s.Guest(guest); err != nil || g.Node == to {
			continue // guest2 starts on another node
		}
		s.Eventually(t, guest+" can migrate to "+to, func() error {
			_, err := s.Migrate(t.Context(), guest, to)
			if err != nil {
				s.refused, s.why = s.refused+1, err
			}
			return err
		})
	}
}

// awaitMoved waits until every node knows where the guests are. It checks that no guest is cut off by a link with both ends on the same
// node.
func (s *shaker) awaitMoved(t *testing.T) {
	t.Helper()
	for _, g := range s.Guests()[:2] {
		s.AwaitOn(t, g.Name, g.Node)
		for _, link := range s.links(t, g.Name) {
			if link.Home == g.Node {
				t.Errorf("%s runs on %s, and is to reach its home segment through the same node", g.Name, g.Node)
			}
		}
	}
}

// killAgents kills random agents at a random moment while the guests move, and starts them again a little later. It returns a description.
func (s *shaker) killAgents(t *testing.T, to string) string {
	t.Helper()
	g, err := s.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	_, leader := s.follower(t)
	one := s.rnd.IntN(len(nodes))
	majority := slices.Concat(nodes[:one], nodes[one+1:]) // without them there is no quorum
	victims := [][]string{{g.Node}, {to}, {leader}, majority}[s.rnd.IntN(4)]
	before, down := time.Duration(s.rnd.IntN(600))*time.Millisecond, time.Duration(s.rnd.IntN(1000))*time.Millisecond
	var wg sync.WaitGroup
	errs := make([]error, len(victims))
	for i, node := range victims {
		wg.Go(func() {
			ctx := context.WithoutCancel(t.Context())
			rest(before)
			if errs[i] = s.KillAgent(ctx, node, syscall.SIGKILL); errs[i] == nil {
				rest(down)
				errs[i] = s.StartAgent(ctx, node)
			}
		})
	}
	s.move(t, to)
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("agents of %s (leader: %s)", strings.Join(victims, ", "), leader)
}

// withoutHome cuts off the node through which guest1 reaches its home segment, moves the guests after another node has taken over, and
// connects that node again. It returns the node that was cut off, and the node of the guests.
func (s *shaker) withoutHome(t *testing.T) (home, to string) {
	t.Helper()
	s.move(t, s.next(t, away))
	s.awaitMoved(t)
	s.awaitSpare(t, "guest2") // a node that has just returned may not be known as a spare yet
	home, _ = s.cutHome(t, s.flows, s.clients)
	to = s.next(t, away)
	s.move(t, to)
	if err := s.PlugIn(t.Context(), home); err != nil {
		t.Fatal(err)
	}
	return home, to
}

// TestSlowAGuestReturnsAfterItsHomeNodeFailed: the node to which the guest returns still has a link from the guest's last stay, and that
// link leads to the failed node.
func TestSlowAGuestReturnsAfterItsHomeNodeFailed(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1})
	f := l.Flows(t)
	clients := f.Clients("guest1", "guest4")
	f.Passing(clients.All())
	l.Move(t, "guest1", "node-3")
	l.Eventually(t, "the next node knows a spare", func() error {
		links := l.linksAt(t, "node-4", "guest1")
		return errorUnless(len(links) == 1 && len(links[0].Spares) > 0, fmt.Sprint(links))
	})
	l.Move(t, "guest1", "node-4")
	if links := l.links(t, "guest1"); len(links) != 1 || len(links[0].Spares) == 0 {
		t.Errorf("the guest has arrived, and no node could take over yet: %+v", links)
	}
	l.awaitThreeVoters(t)
	l.kill(t, "node-3") // its agent forgets that the link has worked, and so must test it again
	l.start(t, "node-3")
	home, _ := l.cutHome(t, f, clients)
	if _, err := l.Migrate(t.Context(), "guest1", "node-3"); err != nil {
		t.Fatal(err)
	}
	f.Passing(clients.All())
	if err := l.PlugIn(t.Context(), home); err != nil {
		t.Fatal(err)
	}
	l.AwaitOn(t, "guest1", "node-3")
	f.Unbroken(clients)
}
