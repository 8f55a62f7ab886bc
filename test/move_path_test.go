package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestSlowAFirewallBreaksLinks closes the port of links on one node at a time, while the nodes still reach each other.
//
//test:long its fleet runs too long for CI
func TestSlowAFirewallBreaksLinks(t *testing.T) {
	t.Parallel()
	const home, far, problem = "node-1", "node-2", "vm_not_connected"
	l := newLab(t, fleet.Options{Nodes: 2, Segments: 2, GuestsPerNode: 1, RoutedGuests: 1})
	closePort := func(t *testing.T, node string) (open func()) {
		t.Helper()
		l.run(t, node, "nft", "add table inet closed { chain in { type filter hook input priority 0; udp dport 4789 drop; }; }")
		return func() { l.run(t, node, "nft", "delete table inet closed") }
	}

	// The upload needs fragments, because its sender does not learn that its packets are too large. The home node must not conclude from the
	// closed port that the path drops fragments.
	t.Run("a link is measured once it works", func(t *testing.T) {
		l.run(t, fleet.Outside, "nft",
			"add table inet deaf { chain in { type filter hook input priority 0; icmp type destination-unreachable drop; }; }")
		f := l.Flows(t)
		clients := f.Clients("guest1")
		f.Passing(clients.All())
		open := closePort(t, far)
		if err := l.Tell("guest1", far, "incoming"); err != nil {
			t.Fatal(err)
		}
		l.shows(t, home, far, "guest_not_ready", "no packet from UDP port 4789")
		open()
		l.Move(t, "guest1", far)
		f.Passing(clients.All())
		f.Unbroken(clients)
	})

	// Only one link of a path is tested, so one guest at a time is away. node-1 routes guest3.
	for _, guest := range []string{"guest1", "guest3"} {
		g, err := l.Guest(guest)
		if err != nil {
			t.Fatal(err)
		}
		if g.Node != far {
			l.Move(t, guest, far)
		}
		for node, why := range map[string]string{home: "no packet from here arrives at UDP port 4789", far: "no packet from UDP port 4789"} {
			t.Run(guest+", closed on "+node, func(t *testing.T) {
				open := closePort(t, node)
				t.Logf("reported after %v", l.shows(t, home, far, problem, g.VM+" can't reach br0 of node-1 any more: "+why))
				l.Eventually(t, guest+" has the reason", func() error {
					if links := l.links(t, guest); len(links) != 1 || !strings.Contains(links[0].Why, why) {
						return fmt.Errorf("its links: %+v", links)
					}
					return nil
				})
				open()
				l.ended(t, home, far, problem)
			})
		}
		l.Move(t, guest, home)
	}
}
