package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
	"github.com/palisade/palisade/test/soak"
)

// TestANodeAloneAfterARestart: all three agents die, and only one starts again. Without a quorum, it still shows its blocks, and its kernel
// starts an agreed one on time.
func TestANodeAloneAfterARestart(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	later := f.UDP("guest2", "node-3")
	f.Passing(later)
	now, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	agreed, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: "guest2"}, StartsAt: l.soon(t)},
		rig.InForce())
	if err != nil {
		t.Fatal(err)
	}
	l.kill(t, "node-1", "node-2", "node-3")
	if err := l.StartAgent(t.Context(), "node-1"); err != nil {
		t.Fatal(err)
	}
	verdict := func(guest string) error {
		g, err := l.Guest(guest)
		if err != nil {
			return err
		}
		e, err := l.Clients["node-1"].Explain(t.Context(), client.Packet{Dst: g.Addresses[0], Node: "node-1"})
		if err == nil && (len(e.Nodes) != 1 || e.Nodes[0].Verdict != "drop") {
			err = fmt.Errorf("%+v", e)
		}
		return err
	}
	l.Eventually(t, "the node says that guest1 is cut off", func() error { return verdict("guest1") })
	if b := l.state(t, "node-1", now.ID); b.State != "active" {
		t.Errorf("it shows %+v", b)
	}
	l.Eventually(t, "the agreed block starts", func() error { return verdict("guest2") })
	f.Silent(later, time.Now())
	if b := l.state(t, "node-1", agreed.Block.ID); b.State != "pending" {
		t.Errorf("a node alone has changed the state: %+v", b)
	}
	l.start(t, "node-2", "node-3")
	l.await(t, "node-1", agreed.Block.ID, "active")
}

// TestSlowRestartsUnderLoad is a small storm of restarts with a fixed seed. "make storms" runs the long one.
func TestSlowRestartsUnderLoad(t *testing.T) {
	l := sharedLab(t)
	res, err := soak.RestartsOn(t.Context(), l.Rig, soak.Options{
		Seed: 6, Times: 16, Rate: 6000, Untimed: true, Progress: func(line string) { t.Log(line) },
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range res.Figures {
		t.Logf("%s: %g %s", f.Name, f.Value, f.Unit)
	}
	for _, f := range res.Failures {
		t.Error(f)
	}
}
