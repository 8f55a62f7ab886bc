package test

import (
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// strictFirewall lets a TCP connection pass a node's bridges and routes only if the node has seen it begin.
const strictFirewall = `add table inet strict { chain forward { type filter hook forward priority 0;
	meta l4proto tcp ct state established accept
	tcp flags & (syn | ack) == syn accept
	meta l4proto tcp drop
}; }`

// TestSlowConnectionsPassStrictFirewalls moves guests between nodes that drop TCP packets without a conntrack entry.
func TestSlowConnectionsPassStrictFirewalls(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 4, Segments: 2, GuestsPerNode: 1, RoutedGuests: 1})
	for _, node := range nodes {
		l.run(t, node, "nft", strictFirewall)
		l.run(t, node, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1",
			"net.netfilter.nf_conntrack_tcp_loose=0")
	}
	for guest, route := range map[string][]string{
		"guest1": {"node-4", "node-3", "node-2", "node-1"},
		"guest5": {"node-4", "node-3", "node-1"}, // node-1 routes it
	} {
		t.Run(guest+" moves", func(t *testing.T) {
			f := l.Flows(t)
			clients := f.Clients(guest, "guest2", "guest4")
			f.Passing(clients.All())
			for _, to := range route {
				l.Move(t, guest, to)
				f.Passing(clients.All())
			}
			f.Unbroken(clients)
		})
	}
	t.Run("another node takes over", func(t *testing.T) {
		f := l.Flows(t)
		clients := f.Clients("guest1", "guest2", "guest4")
		f.Passing(clients.All())
		l.Move(t, "guest1", "node-4")
		l.cutHome(t, f, clients)
		f.Unbroken(clients)
	})
}
