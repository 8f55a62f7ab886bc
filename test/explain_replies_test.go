package test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// TestExplainNamesTheBlockThatDropsReplies blocks the packets from a listed address. Packets to it still arrive, but no connection works.
func TestExplainNamesTheBlockThatDropsReplies(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	listed, _ := l.Ends(t, "guest1")
	peer, _ := l.Ends(t, fleet.Outside)
	requests := []*probe.Flow{f.One(fleet.Outside, "guest1", peer, listed)}
	replies := []*probe.Flow{f.One("guest1", fleet.Outside, listed, peer)}
	f.Passing(replies)
	node, _ := l.follower(t)
	putList(t, l.Clients[node], listed.Addr.String())
	l.says(t, node, "breaks your customers' connections", "block", "add", "feed", "--list", "--direction", "out", "--dry-run")
	block := l.blockList(t, node, "out")
	silent(f, replies)
	f.Passing(requests)

	packet := client.Packet{Src: peer.Addr.String(), Dst: listed.Addr.String(), Port: 443}
	l.says(t, node, "the replies: block "+block.ID, "explain", packet.Dst)
	l.says(t, node, "the replies: block "+block.ID, "explain", "--src", packet.Src, "--dst", packet.Dst)
	l.expectVerdicts(t, node, packet, "pass/drop/drop")

	// With a new-only block, the guest can still connect to the listed address.
	l.Lift(t, node, block.ID)
	newOnly, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{Target: block.Target, NewOnly: true}, rig.InForce())
	if err != nil {
		t.Fatal(err)
	}
	l.expectVerdicts(t, node, packet, "pass/pass/drop")
	l.says(t, node, "drop new-only", "explain", "--src", packet.Dst, "--dst", packet.Src, "--port", "22")
	l.Lift(t, node, newOnly.Block.ID)

	// A closed port stops connections in one direction only, because replies go to the client's port.
	closed, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{
		Target: client.Target{Prefix: packet.Dst}, Kind: "ports", Direction: "out", Ports: []client.Port{{Protocol: "tcp", From: 443, To: 443}},
	}, rig.InForce())
	if err != nil {
		t.Fatal(err)
	}
	l.expectVerdicts(t, node, packet, "pass/pass/drop")
	l.Lift(t, node, closed.Block.ID)
}

// expectVerdicts waits for a node's verdicts on a packet, on its connection, and on the opposite connection.
func (l *lab) expectVerdicts(t *testing.T, node string, p client.Packet, want string) {
	t.Helper()
	p.Node = node
	l.Eventually(t, "the verdicts are "+want, func() error {
		e, err := l.Clients[node].Explain(t.Context(), p)
		if err != nil || len(e.Nodes) == 0 {
			return errors.Join(err, fmt.Errorf("no answer: %+v", e))
		}
		verdicts := []string{e.Nodes[0].Verdict}
		for _, c := range e.Connections {
			verdicts = append(verdicts, c.Nodes[0].Verdict)
		}
		got := strings.Join(verdicts, "/")
		return errorUnless(got == want, got)
	})
}
