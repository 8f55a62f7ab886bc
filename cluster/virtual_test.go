package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
)

func TestElectionAndFailoverInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 5)
		f.start().ready()
		acked := map[string]string{}
		for round := range 4 {
			l := f.leader()
			for i := range 5 {
				vm, who := fmt.Sprintf("vm%d", i), fmt.Sprintf("r%d", round)
				f.follower().propose(declare(vm, who))
				acked[vm] = who
			}
			begin := time.Now()
			l.crash()
			next := f.leader()
			if took := time.Since(begin); took > 4*time.Second {
				t.Errorf("a dead leader was replaced after %s", took)
			}
			if next == l {
				t.Fatal("the dead node leads")
			}
			// No acknowledged write is missing in a linearizable read on any node.
			n := f.follower()
			if _, err := n.c.ReadIndex(within(t, 5*time.Second)); err != nil {
				t.Fatalf("ReadIndex after failover: %v", err)
			}
			for vm, who := range acked {
				if got := owner(n.store, vm); got != who {
					t.Errorf("%s is owned by %q, acknowledged was %q", vm, got, who)
				}
			}
			l.start()
			f.ready()
		}
		f.agree(f.leader().store.View().Index())
		f.stopVirtual()
	})
}

func TestIsolatedLeaderStepsDownAndHeals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		old := f.leader()
		old.propose(declare("vm", "before"))
		led, changed := old.c.Leading()
		net.cut(old.id, true)
		synctest.Wait() // a heartbeat that was already sent could still confirm the leadership

		// The old leader still believes that it leads but can't prove it, so it must not answer a read.
		if index, err := old.c.ReadIndex(within(t, 200*time.Millisecond)); err == nil || !old.leads() {
			t.Errorf("a leader without followers answered a linearizable read with %d, %v", index, err)
		}
		_, err := old.c.Propose(within(t, 5*time.Second), declare("vm", "lost"))
		if !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("a leader without followers answered %v, want unknown: it had appended the write", err)
		}
		f.await("a new leader", func() bool {
			for _, n := range f.nodes {
				if n != old && n.leads() {
					return true
				}
			}
			return false
		})
		select {
		case <-changed:
		default:
			t.Error("the end of the leadership was not signalled")
		}
		if leads, _ := old.c.Leading(); !led || leads {
			t.Errorf("Leading is %v before the isolation, and %v after it", led, leads)
		}
		if old.leads() || old.c.Status().Quorum {
			t.Errorf("the isolated node still claims to lead: %+v", old.c.Status())
		}
		begin := time.Now()
		_, err = old.c.Propose(within(t, 20*time.Second), declare("vm", "refused"))
		if !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("a node without a leader answered %v, want unavailable", err)
		}
		if took := time.Since(begin); took > old.c.timing.NoLeader+retryMost {
			t.Errorf("unavailable was said after %s", took)
		}
		time.Sleep(10 * time.Second) // virtual
		begin = time.Now()
		if _, err = old.c.Propose(within(t, 20*time.Second), declare("vm", "refused")); !errors.Is(err, fsm.ErrUnavailable) ||
			time.Since(begin) > time.Second {
			t.Errorf("a node long without a leader answered %v after %s", err, time.Since(begin))
		}
		if _, err := old.c.ReadIndex(within(t, 20*time.Second)); !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("a linearizable read in the minority: %v", err)
		}

		net.cut(old.id, false)
		f.ready()
		res := old.propose(declare("vm", "after"))
		f.agree(res.Index)
		for _, n := range f.nodes {
			if owner(n.store, "vm") != "after" {
				t.Errorf("%s has %q", n.id, owner(n.store, "vm"))
			}
		}
		f.stopVirtual()
	})
}

func TestQuorumLostAndHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		f.start().ready()
		f.agree(f.leader().propose(declare("vm", "one")).Index)
		last := f.nodes[0]
		f.nodes[1].crash()
		f.nodes[2].crash()
		f.await("the loss to be noticed", func() bool { return !last.c.Status().Quorum })
		begin := time.Now()
		_, err := last.c.Propose(context.Background(), declare("vm", "two"))
		if took := time.Since(begin); !errors.Is(err, fsm.ErrUnavailable) || took > last.c.timing.NoLeader+retryMost {
			t.Errorf("without a quorum: %v after %s", err, took)
		}
		if s := last.c.Status(); s.Leader != "" || s.LastContact.IsZero() || s.Applied == 0 {
			t.Errorf("status without a quorum: %+v", s)
		}
		f.nodes[1].start()
		f.ready()
		last.propose(declare("vm", "three"))
		f.nodes[2].start()
		f.ready()
		if got := owner(f.nodes[2].store, "vm"); got != "three" {
			t.Errorf("the node that came last has %q", got)
		}
		f.stopVirtual()
	})
}

// TestStoppedLeaderHandsOver: a new leader is elected before the others could notice that the old one is gone.
func TestStoppedLeaderHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		f.start().ready()
		l := f.leader()
		begin, missed := time.Now(), l.c.timing.Heartbeat
		l.stop()
		f.leader()
		if took := time.Since(begin); took >= missed {
			t.Errorf("a stopped leader was replaced after %s, no faster than a dead one", took)
		}
		f.follower().propose(declare("vm", "two"))
		f.stopVirtual()
	})
}

// TestNudge shows that the leader's commit notice makes an entry reach all state machines at once.
func TestNudge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		longest := func(noNudge bool) (longest time.Duration) {
			f, _ := memFleet(t, 3, func(_ *memEnvironment, o *Options) { o.seams.noNotices = noNudge })
			f.start().ready()
			for i := range 15 {
				begin := time.Now()
				f.agree(f.leader().propose(declare("vm", strconv.Itoa(i))).Index)
				longest = max(longest, time.Since(begin))
			}
			f.stopVirtual()
			return longest
		}
		with, without := longest(false), longest(true)
		if with > 20*time.Millisecond || without < commitTimeout/2 {
			t.Errorf("an entry takes %s with commit notices and %s without", with, without)
		}
	})
}

func TestRetryWithAKeyHasOneEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		old := f.leader()
		// The leader is cut off in the middle of the proposal, so it appends the entry and can't commit it. With a key, Propose retries until the
		// fleet is healed, and has one effect.
		net.cut(old.id, true)
		cmd := fsm.Command{Actor: "token:test", Key: "k1", Op: fsm.AddBlock{Target: target(t, "203.0.113.7"), Reason: "abuse"}}
		type answer struct {
			res fsm.Result
			err error
		}
		ch := make(chan answer, 1)
		go func() {
			res, err := old.c.Propose(within(t, time.Minute), cmd)
			ch <- answer{res, err}
		}()
		time.Sleep(8 * time.Second) // virtual
		net.cut(old.id, false)
		a := <-ch
		if a.err != nil || a.res.Block == nil {
			t.Fatalf("the retried proposal: %+v, %v", a.res, a.err)
		}
		retried, err := f.follower().c.Propose(within(t, time.Minute), cmd)
		if err != nil || !retried.Replayed || retried.Index != a.res.Index || retried.Block.ID != a.res.Block.ID {
			t.Errorf("the proposal repeated with the same key: %+v, %v; the first result was %+v", retried, err, a.res)
		}
		f.agree(retried.Index)
		for _, n := range f.nodes {
			if got := n.store.View().CountBlocks(); got != 1 {
				t.Errorf("%s has %d blocks", n.id, got)
			}
		}
		f.stopVirtual()
	})
}

func TestReignsComeInPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		for range 5 {
			l := f.leader()
			net.cut(l.id, true)
			f.await("the reign to end", func() bool { return !l.leads() })
			time.Sleep(3 * time.Second) // virtual
			net.cut(l.id, false)
			f.ready()
			leading := 0
			for _, n := range f.nodes {
				if n.leads() {
					leading++
				}
				// Once raft has ended the leadership of a node, the node must not accept writes as the leader.
				if n.leads() && n.c.running.Load().raft.State() != raft.Leader {
					t.Errorf("%s still accepts writes as the leader, but raft has ended its leadership", n.id)
				}
			}
			if leading != 1 {
				t.Errorf("%d leaders", leading)
			}
		}
		f.stopVirtual()
	})
}

func TestTenQuietMinutesKeepOneLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 5)
		f.start().ready()
		l, term := f.leader(), f.leader().c.Status().Term
		time.Sleep(10 * time.Minute) // virtual
		if !l.leads() || l.c.Status().Term != term {
			t.Errorf("leadership moved in an idle fleet: %+v", l.c.Status())
		}
		for _, n := range f.nodes {
			if s := n.c.Status(); !s.Quorum || !s.CaughtUp {
				t.Errorf("%s after ten minutes: %+v", n.id, s)
			}
		}
		f.stopVirtual()
	})
}

// TestReturningNodeIsFilledAtOnce: a node that comes back gets what it lacks at once, although raft alone waits up to ten seconds before it
// calls a follower that was away for long.
func TestReturningNodeIsFilledAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3, func(_ *memEnvironment, o *Options) {
			o.seams.raft = func(c *raft.Config) { c.TrailingLogs = 1 }
		})
		f.start().ready()
		for name, away := range map[string]func(n *node) (back func()){
			"crashed": func(n *node) func() { n.crash(); return func() { n.start() } },
			"cut off": func(n *node) func() { net.cut(n.id, true); return func() { net.cut(n.id, false) } },
		} {
			for round := range 4 {
				n := f.follower()
				back := away(n)
				for _, gap := range []time.Duration{0, 40 * time.Second, 9 * time.Second} {
					time.Sleep(gap) // virtual
					f.leader().propose(declare("vm", name))
				}
				last := f.leader().store.View().Index()
				limit := 300 * time.Millisecond
				if round%2 == 1 { // it will need a snapshot
					limit = 3 * time.Second
					if err := f.leader().c.running.Load().raft.Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(30 * time.Second) // virtual
				}
				begin := time.Now()
				back()
				f.agree(last)
				if took := time.Since(begin); took > limit {
					t.Errorf("round %d: a node that was %s got the latest entry after %s", round, name, took)
				}
				f.ready()
			}
		}
		f.stopVirtual()
	})
}

// TestCaughtUpIsNeverEarly: a node that comes back counts as caught up only when it has all that was committed while it was away, even if
// the leader's first call to it is an old one.
func TestCaughtUpIsNeverEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		for _, away := range []func(n *node) (back func()){
			func(n *node) func() { n.crash(); return func() { n.start() } },
			func(n *node) func() { net.cut(n.id, true); return func() { net.cut(n.id, false) } },
		} {
			n := f.follower()
			f.leader().propose(declare("vm", "one"))
			back := away(n)
			f.leader().propose(declare("vm", "two"))
			last := f.leader().store.View().Index()
			time.Sleep(5 * time.Second) // virtual
			back()
			for s := n.status(); !s.CaughtUp || !s.Quorum; s = n.status() {
				time.Sleep(time.Millisecond) // virtual
			}
			if index := n.store.View().Index(); index < last {
				t.Errorf("it says that it is caught up at index %d, the fleet had committed %d", index, last)
			}
			f.ready()
		}
		f.stopVirtual()
	})
}

// TestOldMessagesProveNothing: the first message that a returning voter receives may be older than the latest commits, so it must not make
// the voter count as caught up.
func TestOldMessagesProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3, func(w *memEnvironment, _ *Options) { w.late = true })
		f.start().ready()
		for round := range 20 {
			n := f.follower()
			back := func() { n.start() }
			if round%2 == 0 {
				n.crash()
			} else {
				net.cut(n.id, true)
				back = func() { net.cut(n.id, false) }
				time.Sleep(n.c.timing.Heartbeat + time.Millisecond) // virtual: it notices the silence
			}
			last := f.leader().propose(declare("vm", strconv.Itoa(round))).Index
			time.Sleep(time.Duration(round) * 50 * time.Millisecond) // virtual
			back()
			for s := n.status(); !s.CaughtUp || !s.Quorum; s = n.status() {
				time.Sleep(100 * time.Microsecond) // virtual
			}
			if index := n.store.View().Index(); index < last {
				t.Errorf("round %d: it says that it is caught up at index %d, the fleet had committed %d", round, index, last)
			}
			f.ready()
		}
		f.stopVirtual()
	})
}

func TestNonvoterFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 4)
		f.start().ready()
		voters := f.leader().c.voters()
		var n *node
		var others []*node
		for _, m := range f.nodes {
			switch {
			case !voters[m.id]:
				n = m
			default:
				others = append(others, m)
			}
		}
		res := n.propose(declare("vm", "one"))
		f.agree(res.Index)
		f.await("the configuration to arrive", func() bool { return len(n.c.voters()) == 3 })
		for _, m := range n.c.Members() {
			if m.Voter != (m.ID != n.id) || !m.Alive || m.Self != (m.ID == n.id) || m.Leader != (m.ID == f.leader().id) {
				t.Errorf("member %+v", m)
			}
		}
		// The non-voter does not count for a majority.
		others[0].crash()
		others[1].crash()
		f.await("the quorum to be lost", func() bool { return !n.c.Status().Quorum })
		time.Sleep(10 * time.Second) // virtual
		if _, err := n.c.Propose(within(t, 10*time.Second), declare("vm", "two")); !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("a proposal while only one of three voters and a non-voter live: %v, want unavailable", err)
		}
		f.stopVirtual()
	})
}

func target(t testing.TB, prefix string) fsm.Target {
	t.Helper()
	p, err := fsm.ParsePrefix("target.prefix", prefix)
	if err != nil {
		t.Fatal(err)
	}
	return fsm.Target{Prefix: p}
}
