package test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/util/wan"
)

const roleLeader, roleVoter, roleNonVoter = "leader", "voter", "non-voter"

// networkFault has nftables matches for the packets of a node's peer connections that are dropped. Gossip and guests' packets pass.
type networkFault struct {
	name          string
	input, output string // "" for none
	backlog       bool   // the fault shows only with large log entries
}

var networkFaults = []networkFault{
	{name: "a slow link", input: "limit rate over 125 kbytes/second", output: "limit rate over 125 kbytes/second", backlog: true},
	{name: "an inbound firewall", input: "tcp dport 7420"},
	{name: "an outbound firewall", output: "tcp dport 7420"},
	{name: "an MTU black hole", input: "meta length > 1000", output: "meta length > 1000", backlog: true},
}

// partialFaults returns the faults with which a node still looks alive, for each role.
func (l *lab) partialFaults() (faults []soakFault) {
	nodes := l.but(steadyNode) // an agent may exit
	for _, role := range []string{roleLeader, roleVoter, roleNonVoter} {
		for _, fault := range networkFaults {
			suffer := func(t *testing.T, node string) { l.impairNetwork(t, node, fault) }
			faults = append(faults, soakFault{name: "has " + fault.name + " as " + role, role: role, nodes: nodes, suffer: suffer})
		}
		faults = append(faults, soakFault{name: "has a stalled disk as " + role, role: role, nodes: nodes, suffer: l.stallDisk},
			soakFault{name: "is far away as " + role, role: role, nodes: nodes, suffer: l.goFarAway})
	}
	return faults
}

// TestReleasePartialFaults runs each partial fault once, which a short soak does not.
func TestReleasePartialFaults(t *testing.T) {
	const node = "node-2"
	l := newLab(t, fleet.Options{Nodes: 4, GuestsPerNode: -1})
	for _, fault := range l.partialFaults() {
		if !t.Run(fault.name, func(t *testing.T) {
			l.assignRole(t, node, fault.role)
			fault.suffer(t, node)
			l.awaitRecovery(t)
		}) {
			return
		}
	}
}

// TestSlowAnUnreachableLeaderIsReplaced uses a firewall that lets established connections pass, so only a new connection can find it.
func TestSlowAnUnreachableLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{GuestsPerNode: -1})
	l.awaitThreeVoters(t)
	follower, leader := l.follower(t)
	since := time.Now()
	l.filterPeers(t, leader, networkFault{input: "tcp flags == syn"})
	l.inTime(t, since, "another node leads", func(ctx context.Context) error {
		status, err := l.Clients[follower].Status(ctx)
		return errors.Join(err, errorUnless(status.Quorum && status.Leader != leader, "the leader is "+status.Leader))
	})
	l.checkProgress(t, leader, since)
}

// assignRole gives a node a role, by marking nodes as remote for a while. A non-voter keeps its mark until the test ends.
func (l *lab) assignRole(t *testing.T, node, role string) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	mark := func(remote bool, nodes ...string) {
		for _, id := range nodes {
			l.Eventually(t, "the mark of "+id+" is changed", func() error {
				_, err := l.Clients[steadyNode].PatchNode(ctx, id, client.NodePatch{Remote: remote}, client.Write{})
				return err
			})
		}
	}
	leaveVotingTo := func(want ...string) {
		mark(false, want...)
		mark(true, l.but(want...)...)
		l.Eventually(t, fmt.Sprint("the voters are ", want), func() error {
			voters, _, err := l.roles(t, steadyNode)
			return errors.Join(err, errorUnless(slices.Equal(voters, slices.Sorted(slices.Values(want))), fmt.Sprint(voters)))
		})
	}
	others := l.but(node)
	switch {
	case role == roleLeader:
		leaveVotingTo(node)
		leaveVotingTo(node, others[0], others[1])
	case role == roleVoter:
		leaveVotingTo(others[0])
		leaveVotingTo(node, others[0], others[1])
	case len(others) < 3:
		leaveVotingTo(others[0])
	default:
		leaveVotingTo(others[:3]...)
	}
	mark(false, others...)
	t.Cleanup(func() { mark(false, node) })
	l.awaitRecovery(t)
	_, leader := l.follower(t)
	t.Logf("%s is to be a %s; %s leads", node, role, leader)
}

// awaitRecovery starts agents that have exited, as systemd would do, and waits until all nodes have the same state.
func (l *lab) awaitRecovery(t *testing.T) {
	t.Helper()
	for _, n := range l.Nodes() {
		if !n.Agent.Alive() {
			t.Logf("the agent of %s has exited", n.Name)
			l.Eventually(t, "its last thread has freed its port", func() error { return l.StartAgent(t.Context(), n.Name) })
		}
	}
	l.start(t)
	l.AwaitGossip(t)
	l.awaitEqualHashes(t)
	l.AwaitApplied(t)
}

func (l *lab) filterPeers(t *testing.T, node string, fault networkFault) {
	t.Helper()
	for hook, match := range map[string]string{"input": fault.input, "output": fault.output} {
		if match == "" {
			continue
		}
		l.run(t, node, "nft", fmt.Sprintf(`table inet fault {
			counter dropped {}
			chain peer_%[1]s { %[2]s counter name dropped drop; }
			chain %[1]s { type filter hook %[1]s priority -500; tcp sport 7420 goto peer_%[1]s; tcp dport 7420 goto peer_%[1]s; }
		}`, hook, match))
	}
}

func (l *lab) impairNetwork(t *testing.T, node string, fault networkFault) {
	m := l.machine(t, node)
	l.filterPeers(t, node, fault)
	defer m.exec(t, "nft", "delete table inet fault")
	since := time.Now()
	if fault.backlog {
		l.uploadBacklog(t, l.but(node)[0])
	}
	t.Run("first block", func(t *testing.T) { l.checkProgress(t, node, since) }) // its flows must free their ports
	// The first block may have slipped through a connection that had not timed out yet.
	const connectionTimeout = 10 * time.Second
	rest(connectionTimeout - time.Since(since))
	l.checkProgress(t, node, time.Now())
	l.Eventually(t, "the fault has dropped packets", func() error {
		_, _ = l.Clients[steadyNode].Status(t.Context()) // nothing else may connect to a non-voter
		counter := m.exec(t, "nft", "list counter inet fault dropped")
		return errorUnless(!strings.Contains(counter, "packets 0 "), counter)
	})
}

// goFarAway gives a node's agent the longest supported distance. Unlike the other faults, that is no excuse for a missing receipt.
func (l *lab) goFarAway(t *testing.T, node string) {
	near := l.but(node)[0]
	l.PutAway(t, fleet.Distance{RoundTrip: wan.MaxRoundTrip, LossPercent: 1, AgentsOnly: true}, node) // bystanders may lose no packet
	defer l.PutAway(t, fleet.Distance{}, node)
	l.AwaitRoundTrip(t, near, node, wan.MaxRoundTrip)
	l.checkProgress(t, node, time.Now())
	b, _ := l.Block(t, node, client.Target{Prefix: "192.0.2.98/32"})
	l.Lift(t, near, b.ID)
	l.Eventually(t, "the distance causes no problem", func() error { return l.inContact(t, near) })
}

// uploadBacklog puts about a megabyte into the log, as a list that no block uses. That may fail if the leader has the fault.
func (l *lab) uploadBacklog(t *testing.T, node string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), progressLimit/3)
	defer cancel()
	var text bytes.Buffer
	group := func() int { return rand.IntN(1 << 16) }
	for range 80_000 {
		fmt.Fprintf(&text, "2001:db8:ffff:%x:%x:%x:%x:%x\n", group(), group(), group(), group(), group())
	}
	if _, err := l.Clients[node].PutList(ctx, "backlog", &text, client.ListPut{}); err != nil {
		t.Logf("the upload has failed: %v", err)
	}
}

// stallDisk makes the agent's syncs hang until it exits. It uses strace, because a frozen file system would outlive a killed test.
func (l *lab) stallDisk(t *testing.T, node string) {
	testenv.NeedPrograms(t, "strace")
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	logged := len(l.log(t, node))
	strace := exec.CommandContext(t.Context(), "strace", "-f", "-o", "/dev/null", "-p", strconv.Itoa(n.Agent.PID),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=600s")
	messages, err := strace.StderrPipe()
	if err := errors.Join(err, strace.Start()); err != nil {
		t.Fatal(err)
	}
	detach := func() { _, _ = strace.Process.Kill(), strace.Wait() }
	defer detach()
	if line, _ := bufio.NewReader(messages).ReadString('\n'); !strings.Contains(line, "attached") {
		t.Fatalf("strace says %q", line)
	}
	l.checkProgress(t, node, time.Now())
	l.Eventually(t, "the agent finds that its disk hangs", func() error {
		return errorUnless(strings.Contains(l.log(t, node)[logged:], "the disk hangs"), "its log does not say so")
	})
	detach()
	l.Eventually(t, "the agent exits", func() error { return errorUnless(!n.Agent.Alive(), "it runs") })
}
