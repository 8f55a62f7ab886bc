package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// callFilter reports whether a request or response of this size is lost in a call. Raft's messages still pass.
type callFilter func(from, to string, bytes int) bool

func (n *memNet) dropCalls(filter callFilter) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.filter = filter
}

// pass waits for the end of ctx if a message is lost.
func (n *memNet) pass(ctx context.Context, from, to string, bytes int) error {
	n.mu.Lock()
	filter := n.filter
	n.mu.Unlock()
	if filter == nil || !filter(from, to, bytes) {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func unreachableBy(fault, id string) callFilter {
	return map[string]callFilter{
		"firewall":            func(_, to string, _ int) bool { return to == id },
		"inbound black hole":  func(_, to string, bytes int) bool { return to == id && bytes > 1400 },
		"outbound black hole": func(from, _ string, bytes int) bool { return from == id && bytes > 8950 },
	}[fault]
}

func (f *fleet) followingVoters() []*node {
	voters, _ := f.split()
	return slices.DeleteFunc(voters, (*node).leads)
}

func TestAnUnreachableLeaderIsReplaced(t *testing.T) {
	for _, fault := range []string{"firewall", "inbound black hole", "outbound black hole"} {
		for _, voters := range []int{3, 5} {
			t.Run(fmt.Sprint(fault, " ", voters), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f, net := memFleet(t, voters)
					defer f.stopVirtual()
					f.start().ready()
					if voters == 5 {
						net.powerOff(f.follower())
					}
					for round := range voters + 1 { // so that some node is replaced twice
						old, writer := f.leader(), f.follower()
						net.dropCalls(unreachableBy(fault, old.id))
						time.Sleep(30 * time.Second)
						if _, err := writer.c.Propose(within(t, time.Second), declare("vm", old.id)); err != nil || old.leads() {
							t.Fatalf("round %d, after 30 s: the old leader leads: %t; a write returns %v", round, old.leads(), err)
						}
						net.dropCalls(nil)
						f.ready().agree(old.propose(declare("vm", "healed")).Index)
					}
				})
			})
		}
	}
}

func TestTheLeaderStaysIfNoMajorityWouldDoBetter(t *testing.T) {
	for name, lost := range map[string]func(from, to, follower, leader string) bool{
		"a follower reaches nobody":         func(from, _, follower, _ string) bool { return from == follower },
		"a follower can't reach the leader": func(from, to, follower, leader string) bool { return from == follower && to == leader },
		"nobody reaches anybody":            func(_, _, _, _ string) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, net := memFleet(t, 3)
				defer f.stopVirtual()
				follower := f.start().followingVoters()[0]
				leader := f.leader()
				term := leader.status().Term
				net.dropCalls(func(from, to string, _ int) bool { return lost(from, to, follower.id, leader.id) })
				time.Sleep(2 * time.Minute)
				if !leader.leads() || leader.status().Term != term {
					t.Fatal("there was an election")
				}
				f.agree(leader.propose(declare("vm", "one")).Index)
				if got := follower.c.Health().UnreachableLeader; got != leader.id {
					t.Errorf("the follower reports %q as unreachable, want %q", got, leader.id)
				}
				net.dropCalls(nil)
				f.await("the report to end", func() bool { return follower.c.Health().UnreachableLeader == "" })
			})
		})
	}
}

func TestShortOutagesCostNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		defer f.stopVirtual()
		leader := f.start().ready().leader()
		term := leader.status().Term
		for range 10 {
			net.dropCalls(unreachableBy("firewall", leader.id))
			time.Sleep(4 * time.Second)
			net.dropCalls(nil)
			time.Sleep(7 * time.Second)
		}
		if leader.status().Term != term {
			t.Error("there was an election")
		}
	})
}

func TestANonVoterProbesOnlyAfterAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := treeFleet(t, 3, 1)
		defer f.stopVirtual()
		_, nonVoters := f.start().split()
		n, leader := nonVoters[0], f.leader()
		net.dropCalls(func(from, to string, _ int) bool { return from == n.id && to == leader.id })
		time.Sleep(time.Minute)
		if n.c.Health().UnreachableLeader != "" {
			t.Error("an idle non-voter has probed the leader")
		}
		if _, err := n.c.Propose(within(t, time.Second), declare("vm", "one")); err == nil {
			t.Fatal("the write has passed")
		}
		f.await("the report", func() bool { return n.c.Health().UnreachableLeader == leader.id })
	})
}
