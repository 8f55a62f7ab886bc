package test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// After a restart or a partition, gossip briefly reports a working node as dead. The test blocks the gossip port to keep it that way.
//
//test:long its fleet runs too long for CI
func TestSlowANodeThatGossipConsidersDeadConfirmsItsBlocks(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{})
	g, err := l.Guest("guest5")
	if err != nil {
		t.Fatal(err)
	}
	const noGossip = `table inet no_gossip {
		chain input { type filter hook input priority 0; meta l4proto { tcp, udp } th dport 7421 drop; }
		chain output { type filter hook output priority 0; meta l4proto { tcp, udp } th dport 7421 drop; }
	}`
	l.awaitThreeVoters(t)
	if out, err := l.Exec(t.Context(), g.Node, "nft", noGossip); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	l.Within(t, 2*time.Minute, "the node counts as alive, and a problem names the gossip port", func() error {
		st, err := l.Clients["node-1"].Status(t.Context())
		named := slices.ContainsFunc(st.Problems, func(p wire.NodeProblem) bool {
			return p.Code == "gossip_blocked" && strings.Contains(p.Text, ":7421")
		})
		return errors.Join(err, errorUnless(named && st.Counts.Alive == 3, fmt.Sprint(st.Counts.Alive, " are alive: ", st.Problems)))
	})
	flows := l.Flows(t)
	traffic := flows.UDP(g.Name, fleet.Outside)
	flows.Passing(traffic)
	for range 10 { // the node's answer may come before those of the others by chance
		b, at := l.Block(t, "node-2", client.Target{VM: g.Name})
		flows.Silent(traffic, at)
		flows.Restored(traffic, l.Lift(t, "node-1", b.ID))
	}
}
