package test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/util/wan"
)

// contactProblems are the problems that distance could cause. Others depend on the machine that runs the test.
var contactProblems = regexp.MustCompile(`^(node_silent|no_quorum|leader_|cannot_|state_|peers_|gossip_|clock_)`)

// distantLab returns a fleet in two segments. node-3 is in the far one, which loses 1 % of its packets.
func distantLab(t *testing.T, nodes int, roundTrip time.Duration) *lab {
	t.Helper()
	l := newLab(t, fleet.Options{Nodes: nodes, Segments: 2, GuestsPerNode: 1, Distance: fleet.Distance{RoundTrip: roundTrip, LossPercent: 1}})
	l.awaitThreeVoters(t)
	l.AwaitRoundTrip(t, "node-1", "node-3", roundTrip)
	return l
}

//test:long every step waits for a slow link
func TestSlowAFleetWithADistantVoter(t *testing.T) {
	t.Parallel()
	l := distantLab(t, 3, 300*time.Millisecond)
	if out, err := l.Palisade(t.Context(), "node", "ls"); err != nil || !regexp.MustCompile(`node-3 .* far +\d{3,}\.\dms`).MatchString(out) {
		t.Errorf("node ls lacks the zone or the round-trip time: %v\n%s", err, out)
	}
	t.Run("a near node leads", func(t *testing.T) { l.blocksAtADistance(t, "node-3") })
	l.Eventually(t, "the far node leads", func() error {
		l.assignRole(t, "node-3", roleLeader)
		_, leader := l.follower(t)
		return errorUnless(leader == "node-3", leader+" leads")
	})
	t.Run("the far node leads", func(t *testing.T) { l.blocksAtADistance(t, "node-1") })

	f := l.Flows(t)
	clients := f.Clients("guest1")
	f.Passing(clients.All())
	l.Eventually(t, "a guest migrates to the far node", func() error { // a busy machine may need a second attempt
		_, err := l.Migrate(t.Context(), "guest1", "node-3")
		return err
	})
	f.Unbroken(clients)
}

// TestReleaseADistantFleetAfterIdling has the longest supported distance, and a non-voter. After idle connections have closed, the first
// status of each node must be right.
func TestReleaseADistantFleetAfterIdling(t *testing.T) {
	const idleTime = 130 * time.Second // longer than connections stay open, and than a reading of the clocks is trusted
	l := distantLab(t, 4, wan.MaxRoundTrip)
	for _, leader := range []string{"node-1", "node-3"} {
		t.Run(leader+" leads", func(t *testing.T) {
			l.assignRole(t, leader, roleLeader)
			rest(idleTime)
			for _, node := range l.but() {
				if err := l.inContact(t, node); err != nil {
					t.Errorf("%s: %v", node, err)
				}
			}
			l.blocksAtADistance(t, "node-4")
			if _, now := l.follower(t); now != leader {
				t.Errorf("%s has taken over", now)
			}
		})
	}
}

func TestReleaseADistantHomeNodeIsReplaced(t *testing.T) {
	t.Parallel()
	l := distantLab(t, 3, wan.MaxRoundTrip)
	f := l.Flows(t)
	clients := f.Clients("guest1")
	f.Passing(clients.All())
	m := l.Move(t, "guest1", "node-3")
	t.Logf("the move took %v", m.Gone.Sub(m.Incoming))
	l.cutHome(t, f, clients)
	f.Unbroken(clients)
}

func (l *lab) inContact(t *testing.T, node string) error {
	status, err := l.Clients[node].Status(t.Context())
	bad := slices.ContainsFunc(status.Problems, func(p wire.NodeProblem) bool { return contactProblems.MatchString(p.Code) })
	return errors.Join(err, errorUnless(status.Quorum && status.Counts.Alive == len(l.Nodes()) && !bad, fmt.Sprintf("%+v", status)))
}

// blocksAtADistance blocks and unblocks the far guest through a node, at once and by schedule. It counts the packets between the guest and
// its own node, which only that kernel can stop.
func (l *lab) blocksAtADistance(t *testing.T, through string) {
	t.Helper()
	f, api, target := l.Flows(t), l.Clients[through], client.Target{VM: "guest3"}
	guest, _ := l.Ends(t, "guest3")
	node, _ := l.Ends(t, "node-3")
	traffic := []*probe.Flow{f.One("guest3", "node-3", guest, node)}
	f.Passing(traffic)
	b, at := l.Block(t, through, target)
	f.Silent(traffic, at)
	f.Restored(traffic, l.Lift(t, through, b.ID))

	request := client.BlockRequest{Target: target, Reason: "unpaid", StartsAt: time.Now().Add(3 * time.Second)}
	scheduled, err := api.AddBlock(t.Context(), request, client.Write{})
	if err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the scheduled block starts", func() error {
		vm, err := api.VM(t.Context(), "guest3")
		return errors.Join(err, errorUnless(vm.Blocked, "not yet"))
	})
	l.AwaitApplied(t)
	f.Silent(traffic, time.Now())
	f.Restored(traffic, l.Lift(t, through, scheduled.Block.ID))
	for _, node := range l.but() {
		l.Eventually(t, node+" reports no problem", func() error { return l.inContact(t, node) })
	}
}

// The only voter can't be deposed, so it is still the leader when it wakes up.
func TestSlowAPausedLeaderGoesOn(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1})
	const check = time.Second // how often a leader looks for commits
	rest(2 * check)
	err := l.KillAgent(t.Context(), "node-1", syscall.SIGSTOP)
	rest(11 * time.Second)
	if err := errors.Join(err, l.KillAgent(t.Context(), "node-1", syscall.SIGCONT)); err != nil {
		t.Fatal(err)
	}
	rest(check)
	if log := l.log(t, "node-1"); strings.Contains(log, "committed nothing") {
		t.Fatal(log)
	}
	l.Block(t, "node-1", client.Target{Prefix: "192.0.2.1"})
}

func TestSlowDistanceOfALentMachine(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, NoAgents: true})
	for name, behindRouter := range map[string]bool{"public": false, "private": true} {
		if _, err := l.Lend(t.Context(), name, behindRouter); err != nil {
			t.Fatal(err)
		}
		for _, d := range []fleet.Distance{{RoundTrip: 300 * time.Millisecond}, {LossPercent: 100}, {LossPercent: 100, AgentsOnly: true}, {}} {
			l.PutAway(t, d, name)
			lost, seconds := d.LossPercent > 0 && !d.AgentsOnly, "60"
			if lost {
				seconds = "1"
			}
			began := time.Now()
			_, err := l.Exec(t.Context(), name, "ping", "-nqc1", "-W", seconds, l.Nodes()[0].Addresses[0])
			if took := time.Since(began); (err != nil) != lost || took < d.RoundTrip {
				t.Errorf("%s with %+v: %v after %v", name, d, err, took)
			}
		}
	}
}
