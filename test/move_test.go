package test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestAGuestMovesToAnotherSubnet moves guest1 between two subnets and within each, while clients use it, its home node fails, and it is
// blocked.
//
//test:smoke a move, with real packets
func TestAGuestMovesToAnotherSubnet(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1, RoutedGuests: 1, Unmanaged: true})
	// These hosts are on another node of the home segment, in the other segment, and on the home node.
	neighbours := []string{"guest2", "guest4", fleet.Unmanaged}
	route := []string{"node-4", "node-3", "node-2", "node-1"} // away, on to another node there, back to the segment, back home

	if err := l.Abort(t.Context(), "guest2", "node-4"); err != nil {
		t.Fatal(err)
	}
	if on := l.linked(t, "guest2"); on != "node-2 node-4" {
		t.Errorf("guest2 began to migrate from node-2 to node-4: the nodes %q have its link, want both", on)
	}

	t.Run("no client notices", func(t *testing.T) {
		f := l.Flows(t)
		clients := f.Clients("guest1", neighbours...)
		all := clients.All()
		f.Passing(all)
		for _, to := range route {
			began := time.Now()
			l.Move(t, "guest1", to)
			f.Passing(all)
			silence, name := f.Silence(all, began)
			t.Logf("to %s: the longest silence was %v, %s", to, silence, name)
		}
		f.Unbroken(clients)
	})

	t.Run("its node goes on routing a guest", func(t *testing.T) {
		const guest = "guest5" // node-1 routes it
		f := l.Flows(t)
		clients := f.Clients(guest, neighbours...)
		all := clients.All()
		f.Passing(all)
		for _, to := range []string{"node-4", "node-3", "node-1"} {
			began := time.Now()
			l.Move(t, guest, to)
			f.Passing(all)
			silence, name := f.Silence(all, began)
			t.Logf("to %s: the longest silence was %v, %s", to, silence, name)
		}
		f.Unbroken(clients)

		l.Move(t, guest, "node-4")
		l.sendsNoFragments(t, guest)
		victims := slices.Concat(f.UDP(guest, "guest4"), f.UDP(guest, fleet.Outside))
		f.Passing(victims)
		b, at := l.Block(t, "node-3", client.Target{VM: guest})
		f.Try(victims)
		f.Silent(victims, at)
		l.Lift(t, "node-2", b.ID)
		f.Passing(victims)
	})

	t.Run("another node takes over", func(t *testing.T) {
		f := l.Flows(t)
		clients := f.Clients("guest1", neighbours[:2]...) // the third one is on the node that fails
		l.Move(t, "guest1", "node-4")
		home, _ := l.cutHome(t, f, clients)
		if err := l.PlugIn(t.Context(), home); err != nil {
			t.Fatal(err)
		}
		if err := l.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		l.hearsOnce(t, "guest1", "guest2")
		l.Move(t, "guest1", "node-1")
		f.Unbroken(clients)
	})

	t.Run("a blocked guest says nothing", func(t *testing.T) {
		f := l.Flows(t)
		var victims []*probe.Flow
		for _, peer := range append(neighbours, fleet.Outside) {
			victims = append(victims, f.UDP("guest1", peer)...)
		}
		f.Passing(victims)
		b, at := l.Block(t, "node-3", client.Target{VM: "guest1"})
		for _, to := range route {
			l.Move(t, "guest1", to)
			f.Try(victims)
		}
		l.Move(t, "guest1", "node-4")
		f.Silent(victims, at)
		l.Lift(t, "node-2", b.ID)
		f.Passing(victims)
	})

	t.Run("new connections send no fragments", func(t *testing.T) { l.sendsNoFragments(t, "guest1") })

	l.Eventually(t, "the migration that was given up leaves nothing", func() error {
		if on := l.linked(t, "guest2"); on != "" {
			return errors.New("guest2 still has a link on " + on)
		}
		return nil
	})
}

// sendsNoFragments checks that new connections between a guest and the outside work, and need no fragments between the nodes.
func (l *lab) sendsNoFragments(t *testing.T, guest string) {
	t.Helper()
	before := l.Fragments(t)
	away4, away6 := l.Ends(t, guest)
	out4, out6 := l.Ends(t, fleet.Outside)
	for _, c := range [][2]probe.End{{away4, out4}, {out4, away4}, {away6, out6}, {out6, away6}} {
		if l.Transfer(t, c[0], c[1], 100*time.Millisecond) == 0 {
			t.Errorf("nothing arrived from %s at %s", c[0].Addr, c[1].Addr)
		}
	}
	if n := l.Fragments(t) - before; n != 0 {
		t.Errorf("the nodes sent %d fragments", n)
	}
}

// linked returns the nodes that have an interface of a link for a guest.
func (l *lab) linked(t *testing.T, guest string) string {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	var on []string
	for _, n := range l.Nodes() {
		out, err := l.Exec(context.WithoutCancel(t.Context()), n.Name, "ip", "link", "show")
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(out), "alias Palisade: VM "+g.VM+"\n") {
			on = append(on, n.Name)
		}
	}
	return strings.Join(on, " ")
}
