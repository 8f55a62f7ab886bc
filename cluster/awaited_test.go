package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestANewMemberIsAwaited: a member that gossip does not know yet counts as awaited for a while, even if raft has already heard from it.
// After that it counts as dead.
func TestANewMemberIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		a, b := f.nodes[0].start(), f.nodes[1].start()
		f.await("a leader", func() bool { return a.leads() || b.leads() })
		absent := func() (alive, awaited bool) {
			for _, m := range a.c.Members() {
				if m.ID == "n3" {
					return m.Alive, m.Awaited
				}
			}
			t.Fatal("n3 is not a member")
			return false, false
		}
		if alive, awaited := absent(); alive || !awaited {
			t.Errorf("after the start: alive %t, awaited %t", alive, awaited)
		}
		a.c.heard.Note("n3") // its request for a vote may arrive before its first gossip message
		if alive, awaited := absent(); alive || !awaited {
			t.Errorf("after a raft message: alive %t, awaited %t", alive, awaited)
		}
		time.Sleep(firstContact) // virtual
		if alive, awaited := absent(); alive || awaited {
			t.Errorf("after %v: alive %t, awaited %t", firstContact, alive, awaited)
		}
		// A member that was alive counts as dead as soon as it has stopped.
		f.nodes[1].stop()
		for _, m := range a.c.Members() {
			if m.ID == "n2" && (m.Alive || m.Awaited) {
				t.Errorf("a node that was stopped: alive %t, awaited %t", m.Alive, m.Awaited)
			}
		}
		f.stopVirtual()
	})
}

// The member restarts with gossip disabled, so that gossip keeps reporting it as dead and the test can observe the whole grace period.
func TestARestartedMemberIsAwaited(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	n := f.nodes[2]
	seenAs := func(alive, awaited bool) func() bool {
		return func() bool {
			m := f.nodes[0].c.Members()[2]
			return m.Alive == alive && m.Awaited == awaited
		}
	}
	f.await("n3 to be alive", seenAs(true, false))
	n.stop()
	f.await("n3 to be dead", seenAs(false, false))
	withGossip := n.opts
	n.opts = func(n *node) (Options, environment) {
		o, env := withGossip(n)
		o.GossipBind = ""
		return o, env
	}
	n.start()
	f.await("n3 to be awaited", seenAs(false, true))
	f.await("the wait for n3 to end", seenAs(false, false))
}

func TestAMemberThatDiesSoonAfterItsStartIsNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r restarts
		starting, alive, dead := r.observe("n", 2, false), r.observe("n", 2, true), r.observe("n", 2, false)
		if !starting || alive || dead {
			t.Errorf("awaited while starting: %t, alive: %t, dead again: %t", starting, alive, dead)
		}
	})
}
