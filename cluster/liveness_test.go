package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestANewMemberIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		a := f.nodes[0].start()
		f.await("a leader", a.leads)
		if m := a.c.Members()[2]; m.Alive || !m.Awaited {
			t.Errorf("after the start: %+v", m)
		}
		time.Sleep(contactLifetime) // virtual
		if m := a.c.Members()[2]; m.Alive || m.Awaited {
			t.Errorf("after %v: %+v", contactLifetime, m)
		}
		f.stopVirtual()
	})
}

// The observer and the observed node are followers, so raft gives them no contact with each other.
func TestDirectContactKeepsAMemberAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		observer := f.nodes[1].c
		expect := func(after time.Duration, alive bool, when string) {
			t.Helper()
			time.Sleep(after) // virtual
			synctest.Wait()
			m, named := observer.Members()[2], observer.Health().WithoutGossip
			if m.Alive != alive || m.Awaited || strings.Contains(named, memPeer(3).Gossip) != alive {
				t.Errorf("%s: %+v; without gossip: %q", when, m, named)
			}
		}
		net.noGossip.Store(true)
		for range 10 {
			expect(2*recheckEvery, true, "without gossip")
		}
		net.cut("n3", true)
		expect(contactLifetime, false, "in a partition")
		net.cut("n3", false)
		expect(2*recheckEvery, true, "after the partition")
		f.nodes[2].stop()
		expect(0, false, "after an orderly leave")
		f.stopVirtual()
	})
}

func TestAMemberThatCannotBeCalledHoldsUpNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		observer := f.nodes[1].c
		dropCallsTo := func(id string) {
			net.mu.Lock()
			defer net.mu.Unlock()
			net.silent = id
		}
		dropCallsTo("n3")
		net.noGossip.Store(true)
		observer.live.noteGone("n3")
		if m := observer.Members()[2]; m.Alive || !m.Awaited {
			t.Errorf("before gossip's verdict is checked: %+v", m)
		}
		for range 2 * contactLifetime / recheckEvery {
			time.Sleep(recheckEvery) // virtual
			observer.heard.Note("n3")
		}
		if m := observer.Members()[2]; m.Alive || m.Awaited {
			t.Errorf("while it only calls out: %+v", m)
		}
		dropCallsTo("")
		time.Sleep(contactLifetime) // virtual
		if m := observer.Members()[2]; !m.Alive {
			t.Errorf("once it answers: %+v", m)
		}
		f.stopVirtual()
	})
}

func TestARestartedMemberIsAliveWithoutGossip(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	n := f.nodes[2]
	seenAs := func(alive bool) func() bool {
		return func() bool {
			m := f.nodes[1].c.Members()[2]
			return m.Alive == alive && m.Refused != alive && m.RoundTrip > 0
		}
	}
	f.await("n3 to be alive", seenAs(true))
	n.stop()
	f.await("n3 to be known as stopped", seenAs(false))
	withGossip := n.opts
	n.opts = func(n *node) (Options, environment) {
		o, env := withGossip(n)
		o.GossipBind = ""
		return o, env
	}
	n.start()
	f.await("n3 to be alive again", seenAs(true))
}
