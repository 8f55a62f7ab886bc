package test

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

func (l *lab) says(t *testing.T, node, want string, args ...string) {
	t.Helper()
	l.Eventually(t, strings.Join(args, " ")+" says "+want, func() error {
		if out := l.on(t, node, "", 0, args...); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}

// TestWatchOnlyTouchesNoPacket: in a fleet that only watches, a blocked VM loses no packet, not even while its agent restarts with an empty
// kernel, and no answer says that it is cut off.
func TestWatchOnlyTouchesNoPacket(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1})
	const node = "node-1"
	l.on(t, node, "", 0, "watch-only", "on")
	f := l.Flows(t)
	flows := append(f.UDP("guest1", "guest2"), f.UDP("guest1", fleet.Outside)...)
	f.Passing(flows)
	if out := l.on(t, node, "", 7, "block", "guest1", "--wait"); strings.Contains(out, "in force on") ||
		!strings.Contains(out, "only watches") {
		t.Errorf("the answer to a block is:\n%s", out)
	}
	l.says(t, "node-2", "would be cut off", "vm", "show", "guest1")
	l.says(t, "node-2", "watch_only", "status")
	l.checkFlows(t, "node-2", "guest1", "would drop")
	l.restartEmpty(t, node)
	f.Lossless(flows)

	flows = f.UDP("guest1", fleet.Outside)
	f.Passing(flows)
	l.on(t, node, "", 0, "watch-only", "off")
	f.Silent(flows, time.Now())
	l.checkFlows(t, node, "guest1", "drop")
	l.says(t, node, "problems  none", "status")
}

// restartEmpty starts an agent as after a boot, without rules in the kernel.
func (l *lab) restartEmpty(t *testing.T, node string) {
	t.Helper()
	err := l.KillAgent(t.Context(), node, syscall.SIGTERM)
	_, flushed := l.Exec(t.Context(), node, "nft", "flush ruleset")
	l.on(t, node, "", 0, "boot", "--config", l.config(node))
	if err := errors.Join(err, flushed, l.StartAgent(t.Context(), node)); err != nil {
		t.Fatal(err)
	}
	l.on(t, node, "", 0, "status", "--wait")
}

// TestBypassWorksWithoutAnAgent: root frees a blocked VM on a node whose agent is dead. The agent keeps that when it is back, and tells the
// fleet.
func TestBypassWorksWithoutAnAgent(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 3, GuestsPerNode: 1})
	const node = "node-1"
	f := l.Flows(t)
	flows := f.UDP("guest1", fleet.Outside)
	f.Passing(flows)
	_, since := l.Block(t, node, client.Target{VM: "guest1"})
	f.Silent(flows, since)
	if err := l.KillAgent(t.Context(), node, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	l.on(t, node, "", 0, "node", "bypass", "--config", l.config(node))
	free := f.UDP("guest1", fleet.Outside)
	f.Passing(free)
	if err := l.StartAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	l.says(t, "node-3", "critical  node-2  bypassed", "status")
	l.says(t, "node-3", "would be cut off", "vm", "show", "guest1")
	l.says(t, "node-3", "node:node-1", "audit", "ls", "--search", "bypass")
	f.Lossless(free)

	l.on(t, node, "", 0, "node", "bypass", "--undo", "--config", l.config(node))
	f.Silent(flows, time.Now())
	l.says(t, "node-3", "problems  none", "status")
}
