package test

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// TestABlockedGuestMigrates moves a blocked guest between all nodes, under a flood in both directions. No packet passes on any node at any
// time.
//
//test:smoke a block that follows its VM is the main promise
func TestABlockedGuestMigrates(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	var victims []*probe.Flow
	for _, peer := range []string{"guest2", "guest3", "guest5", fleet.Outside} {
		victims = append(victims, f.UDP("guest1", peer)...)
	}
	v4, v6 := l.Ends(t, "guest1")
	for _, n := range l.Nodes() { // to every host, and also from it
		n4, n6 := l.Ends(t, n.Name)
		victims = append(victims, f.One("guest1", n.Name, v4, n4), f.One(n.Name, "guest1", n6, v6))
	}
	unblocked := f.UDP("guest2", "guest4")
	f.Passing(append(append([]*probe.Flow{}, victims...), unblocked...))
	b, at := l.Block(t, "node-3", client.Target{VM: "guest1"})
	for range 2 {
		for _, to := range []string{"node-2", "node-3", "node-1"} {
			l.Move(t, "guest1", to)
			f.Try(victims)
		}
	}
	f.Silent(victims, at)
	l.Lift(t, "node-1", b.ID)
	f.Passing(victims)
	f.Lossless(unblocked)
}

// TestSlowAnUnblockedGuestMigrates checks that a guest without a block loses packets only while it moves to another node, and that no
// kernel has dropped any of them.
func TestSlowAnUnblockedGuestMigrates(t *testing.T) {
	l := sharedLab(t)
	l.Block(t, "node-1", client.Target{VM: "guest1"}) // so that there are rules for another guest
	f := l.Flows(t)
	moving := append(f.UDP("guest2", "guest3"), f.UDP("guest2", fleet.Outside)...)
	v4, _ := l.Ends(t, "guest2")
	p4, _ := l.Ends(t, "guest3")
	stream := f.TCP("guest2", "guest3", v4, p4)
	f.Passing(append(append([]*probe.Flow{}, moving...), stream))
	type move struct{ detached, passing time.Time }
	var moves []move
	for _, to := range []string{"node-3", "node-2", "node-1"} {
		m := l.Move(t, "guest2", to)
		f.Passing(moving)
		moves = append(moves, move{m.Detached, time.Now()})
		f.Try(moving) // nothing may be lost between the moves
	}
	for _, fl := range moving {
		r, err := fl.Stop(3 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for _, gap := range rig.Gaps(r) {
			during := false
			for _, m := range moves {
				// The interface of a light guest loses its carrier for a moment. Then neighbours must be resolved again, with retries after 1 s. So
				// packets may be lost until all flows pass again. The gap may begin earlier if the sender had paused, and sent the delayed packets
				// during the move.
				during = during || gap.To.After(m.detached) && gap.From.Before(m.passing)
			}
			if !during {
				t.Errorf("%s lost packets %d to %d outside of a move: silence from %v to %v; moves %+v", fl.Name, gap.First, gap.Last,
					gap.From, gap.To, moves)
			}
		}
	}
	for name, rules := range l.Rulesets(t) {
		g, err := l.Guest("guest2")
		if err != nil {
			t.Fatal(err)
		}
		for _, mark := range append([]string{g.MAC, g.Tap}, g.Addresses...) {
			if strings.Contains(rules, mark+" ") || strings.Contains(rules, mark+",") {
				t.Errorf("the rules of %s have %s of the guest, which was never blocked", name, mark)
			}
		}
	}
	if r, err := stream.Stop(20 * time.Second); err != nil || r.Err != "" || r.Records != r.Sent {
		t.Errorf("the guest's TCP connection did not survive the moves: %d of %d records, %q, %v", r.Records, r.Sent, r.Err, err)
	}
}

// TestSlowALiftAfterAMigrationRestoresTraffic moves a blocked guest that only answers. Its announcement at the new place was dropped, so
// the bridges do not know where it is when the block is lifted.
func TestSlowALiftAfterAMigrationRestoresTraffic(t *testing.T) {
	l := sharedLab(t)
	// There is only one peer at a time, because an answer to one of them would show the bridges where the guest is.
	for _, move := range []struct{ to, peer string }{
		{"node-2", fleet.Outside}, // all bridges on the way must learn the guest's new place
		{"node-1", "guest2"},      // only the bridge of the guest's new node must learn it
	} {
		f := l.Flows(t)
		l.Pin(t, move.peer, "guest1")
		victims := f.Echo(move.peer, "guest1")
		f.Passing(victims)
		b, _ := l.Block(t, "node-3", client.Target{VM: "guest1"})
		l.Move(t, "guest1", move.to)
		rest(3 * time.Second) // the guest's interface was down: wait for the packets that a host sends by itself when it comes up
		lifted := l.Lift(t, "node-3", b.ID)
		// By themselves, bridges forget the guest's old place only after five minutes, which is longer than Restored waits.
		t.Logf("guest1 was blocked, moved to %s, lifted: %s reaches it %v later", move.to, move.peer, f.Restored(victims, lifted))
		for _, fl := range victims {
			fl.Close()
		}
	}
}
