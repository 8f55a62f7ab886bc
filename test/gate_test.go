package test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// TestSlowAnAttackedGuestKeepsItsClients floods a guest with ten times as many packets as its clients send. A policy's gate must keep the
// flood away from the guest, also after the guest has moved to another segment. The guest's connections continue, new clients can connect,
// and no other guest loses a packet.
func TestSlowAnAttackedGuestKeepsItsClients(t *testing.T) {
	const victim, port = "guest1", 7
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1})
	policy := map[string]any{"on": []string{"syn_flood"}, "mode": "act", "steps": []any{map[string]any{"kind": "gate"}}}
	if err := l.Call(t.Context(), "node-1", http.MethodPut, "/v1/policies/gate", policy, nil); err != nil {
		t.Fatal(err)
	}
	f := l.Flows(t)
	clients := f.Clients(victim, "guest2")
	unblocked := append(f.UDP("guest2", "guest3"), f.UDP(fleet.Outside, "guest2")...)
	f.Passing(append(clients.All(), unblocked...))

	g, err := l.Guest(victim)
	if err != nil {
		t.Fatal(err)
	}
	to, _ := l.Ends(t, victim)
	router := &testnet.Endpoint{Name: "router", NS: testnet.OpenNamespace(t, l.Prefix+"-r0")}
	guest := &testnet.Endpoint{Name: victim, NS: testnet.OpenNamespace(t, g.Netns)}
	reached := guest.CountSYN(t, port)
	began := time.Now()
	stop := router.FloodSYN(t, to.Addr, port)
	defer stop()
	l.Eventually(t, "the gate is in force", func() error {
		for b, err := range l.Clients["node-1"].Blocks(t.Context(), client.BlockFilter{Actor: "policy:gate"}) {
			if err == nil && b.Kind == "gate" {
				t.Logf("the policy has set the gate %v after the first packet", b.CreatedAt.Sub(began).Round(time.Millisecond))
			}
			if err != nil || b.Kind == "gate" {
				return err
			}
		}
		return errors.New("there is none")
	})
	const limit = 300 // twice the gate's rate, with some reserve for a busy machine
	spared := func() error {
		from, n := time.Now(), reached()
		time.Sleep(time.Second) // to measure a rate takes some time
		if count, seconds := float64(reached()-n), time.Since(from).Seconds(); count > limit*seconds {
			return fmt.Errorf("%.0f requests a second reach it", count/seconds)
		}
		return nil
	}
	l.Eventually(t, "the flood ends before the guest", spared)
	t.Logf("the gate has stopped the flood %v after its first packet", time.Since(began).Round(time.Millisecond))
	for _, node := range []string{"node-4", "node-1"} {
		moved := time.Now()
		l.Move(t, victim, node)
		f.Passing(clients.All())
		silence, name := f.Silence(clients.All(), moved)
		t.Logf("on %s: the longest silence was %v, %s", node, silence, name)
		l.Eventually(t, "the flood ends before the guest on "+node, spared)
		v4, _ := l.Ends(t, fleet.Outside)
		l.Eventually(t, "a new client gets through", func() error {
			if l.Transfer(t, v4, to, time.Second) == 0 {
				return errors.New("its data does not arrive")
			}
			return nil
		})
	}
	f.Unbroken(clients)
	f.Lossless(unblocked)
}
