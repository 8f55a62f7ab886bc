package test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// state returns a block as a node has it.
func (l *lab) state(t *testing.T, node, id string) client.Block {
	t.Helper()
	b, err := l.Clients[node].Block(t.Context(), id)
	if err != nil {
		t.Fatalf("block %s on %s: %v", id, node, err)
	}
	return b
}

func (l *lab) await(t *testing.T, node, id, state string) client.Block {
	t.Helper()
	var b client.Block
	l.Eventually(t, fmt.Sprintf("block %s is %s on %s", id, state, node), func() (err error) {
		if b, err = l.Clients[node].Block(t.Context(), id); err == nil && b.State != state {
			err = fmt.Errorf("it is %s", b.State)
		}
		return err
	})
	return b
}

// soon returns a time shortly after now, for a block to start or end. On a busy machine it is later, because the test must request the
// block before that time.
func (l *lab) soon(t *testing.T) time.Time {
	t.Helper()
	begin := time.Now()
	b, _ := l.Block(t, l.alive(t), client.Target{Prefix: "203.0.113.250"})
	l.Lift(t, l.alive(t), b.ID)
	return time.Now().Add(6*time.Second + 10*time.Since(begin))
}

// arrived counts the packets that arrived between two times.
func arrived(t *testing.T, list []*probe.Flow, from, to time.Time) (n int) {
	t.Helper()
	for _, fl := range list {
		r, err := fl.Report()
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range r.Received {
			if at := time.Unix(0, p.At); at.After(from) && at.Before(to) {
				n++
			}
		}
	}
	return n
}

// TestADelayedBlockStartsAndEnds: at the same time, the block of one guest starts and that of another one ends. Before that time, all
// packets of the first guest pass and none of the second. Afterwards it is the other way round.
func TestADelayedBlockStartsAndEnds(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	starting := append(f.UDP("guest1", "guest2"), f.UDP("guest1", "node-2")...)
	ending := append(f.UDP("guest3", "guest4"), f.UDP("guest3", "node-1")...)
	unblocked := f.UDP("guest2", "guest4")
	f.Passing(slices.Concat(starting, ending, unblocked))
	node, _ := l.follower(t)
	asked, due := time.Now(), l.soon(t)
	later, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{
		Target: client.Target{VM: "guest1"}, Reason: "unpaid", StartsAt: due, Duration: "1h",
	}, client.Write{})
	if err != nil || later.Block.State != "pending" {
		t.Fatalf("got %+v, %v", later.Block, err)
	}
	now, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: "guest3"}, EndsAt: due},
		rig.InForce())
	if err != nil || !now.Confirmed {
		t.Fatalf("got %+v, %v", now, err)
	}
	blocked := time.Now()

	started := l.await(t, node, later.Block.ID, "active")
	if started.StartedAt.Before(due) || !started.EndsAt.Equal(started.StartedAt.Add(time.Hour)) && !started.EndsAt.Equal(due.Add(time.Hour)) {
		t.Errorf("due at %v for an hour, it started at %v and ends at %v", due, started.StartedAt, started.EndsAt)
	}
	l.Eventually(t, "every node has the block that started", func() error {
		r, err := l.Clients[node].BlockReceipts(t.Context(), later.Block.ID, 10*time.Second)
		if err == nil && !r.Complete {
			err = fmt.Errorf("%+v", r)
		}
		return err
	})
	f.Silent(starting, time.Now())
	if n := arrived(t, starting, asked, due); n == 0 {
		t.Error("nothing arrived before the start")
	}
	if ended := l.await(t, node, now.Block.ID, "ended"); ended.LiftedAt.Before(due) {
		t.Errorf("due at %v, it ended at %v", due, ended.LiftedAt)
	}
	f.Passing(ending)
	if n := arrived(t, ending, blocked, due); n != 0 {
		t.Errorf("%d packets arrived before the end", n)
	}
	f.Lossless(unblocked)
}

// TestSlowTheLeaderDiesWhenABlockIsDue: the next leader starts the block, once.
func TestSlowTheLeaderDiesWhenABlockIsDue(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	victims := f.UDP("guest1", "guest3")
	f.Passing(victims)
	node, leader := l.follower(t)
	starts := l.soon(t)
	w, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: "guest1"}, StartsAt: starts}, client.Write{})
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(starts))
	l.kill(t, leader)
	active := l.await(t, node, w.Block.ID, "active")
	if active.StartedAt.Before(starts) {
		t.Errorf("it started %v early", starts.Sub(active.StartedAt))
	}
	l.start(t, leader)
	for _, n := range l.Nodes() {
		if b := l.state(t, n.Name, w.Block.ID); b.State != "active" || b.Revision != active.Revision {
			t.Errorf("%s has it as %+v, %s as %+v", n.Name, b, node, active)
		}
	}
	f.Silent(victims, time.Now())
}

// TestSlowWithoutQuorumABlockStartsAndNoneEnds: a node that is cut off starts an agreed block on time, in its own kernel, and ends none.
// After the network is healed, the fleet continues normally.
func TestSlowWithoutQuorumABlockStartsAndNoneEnds(t *testing.T) {
	l := sharedLab(t)
	l.awaitThreeVoters(t)
	f := l.Flows(t)
	starting := f.UDP("guest1", "guest2") // on one node
	ending := f.UDP("guest3", "guest4")   // on another
	f.Passing(append(append([]*probe.Flow{}, starting...), ending...))
	due := l.soon(t).Add(5 * time.Second) // by then the nodes must be cut off, and must have noticed it
	add := func(req client.BlockRequest) client.Block {
		t.Helper()
		w, err := l.Clients["node-1"].AddBlock(t.Context(), req, rig.InForce())
		if err != nil {
			t.Fatal(err)
		}
		return w.Block
	}
	starts := add(client.BlockRequest{Target: client.Target{VM: "guest1"}, StartsAt: due})
	ends := add(client.BlockRequest{Target: client.Target{VM: "guest3"}, EndsAt: due})
	blocked := time.Now()
	for _, n := range []string{"node-1", "node-2"} {
		if err := l.CutNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	l.Eventually(t, "node-1 has started the block", func() error {
		if !strings.Contains(l.Ruleset(t, "node-1"), `"`+guestTap(l, "guest1")+`"`) {
			return errors.New("it is not in its kernel")
		}
		return nil
	})
	since := time.Now()
	rest(time.Second) // node-2 must not end the due block in this time
	f.Silent(starting, since)
	f.Silent(ending, blocked)
	if n := arrived(t, starting, due.Add(-2*time.Second), due); n == 0 {
		t.Error("nothing arrived in the two seconds before the start")
	}
	if b := l.state(t, "node-1", starts.ID); b.State != "pending" {
		t.Errorf("without quorum the state says %s", b.State)
	}
	for _, n := range []string{"node-1", "node-2"} {
		if err := l.HealNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	l.await(t, "node-3", starts.ID, "active")
	l.await(t, "node-3", ends.ID, "ended")
	f.Silent(starting, since)
	f.Passing(ending)
}
