package networks

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
)

// away returns a VM of the first subnet that has migrated from node-1 to node-4.
func (s *site) away(t *testing.T, p plug) *vm {
	t.Helper()
	v := s.newVM(t, fmt.Sprintf("10.90.9.%d/16", s.vms.Load()+1), routerA, p)
	v.start(t, "node-1")
	v.migrate(t, "node-4")
	v.awaitLink(t, "node-1", "node-2")
	v.reaches(t, outside, true)
	t.Cleanup(func() { v.tell(t, v.node, "") })
	return v
}

func (v *vm) awaitBridge(t *testing.T, bridge string) {
	t.Helper()
	eventually(t, v.id+" is in "+bridge, func() error { return errorIf(!strings.HasPrefix(v.bridge(t), bridge), "it is in "+v.bridge(t)) })
}

func (v *vm) awaitNoLink(t *testing.T) document {
	t.Helper()
	return v.await(t, "has no tunnel", func(d *document) bool { return len(d.Details.Move.Links)+len(d.Details.Move.Kept) == 0 })
}

func (s *site) restartAgent(t *testing.T, node string) {
	t.Helper()
	if err := s.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := s.StartAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}

func (s *site) awaitProblem(t *testing.T, node, text string, want bool) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s reports %q: %v", node, text, want), func() error {
		problems := s.problems(t, node)
		return errorIf(strings.Contains(problems, text) != want, problems)
	})
}

// TestSlowTheHomeBelongsToTheNIC: a VM keeps its home through stops and reinstallations, until an admin ends it.
func TestSlowTheHomeBelongsToTheNIC(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	for _, node := range nodes {
		ip(t, s.ns(node), "link add quarantine up type bridge")
	}
	transient, changed := s.away(t, s.into("br0")), s.away(t, s.into("br0"))
	transient.stop(t, "")
	changed.stop(t, "")

	t.Run("reinstalled", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		v.stop(t, "")
		v.id += "-new"
		v.start(t, "node-4")
		v.awaitLink(t, "node-1", "")
		v.reaches(t, outside, true)
	})

	t.Run("another customer has the same MAC address", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		stranger := s.newVM(t, "10.92.9.200/16", routerB, s.into("br0"))
		stranger.mac = v.mac
		ip(t, stranger.ns, "link set eth0 address "+v.mac)
		v.stop(t, "")
		stranger.start(t, "node-4")
		v.start(t, "node-3") // by then the leader has looked at both
		v.awaitLink(t, "node-1", "")
		stranger.reaches(t, outside, true)
		stranger.awaitNoLink(t)
	})

	t.Run("put into quarantine", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		ip(t, s.ns("node-4"), "link set "+v.tap+" master br0") // as after a restart of libvirtd
		v.awaitBridge(t, "ps")
		ip(t, s.ns("node-4"), "link set "+v.tap+" master quarantine")
		v.awaitNoLink(t)
		s.restartAgent(t, "node-4")
		s.away(t, s.into("br0")) // by then the new agent has looked at all guests
		v.awaitNoLink(t)
		v.awaitBridge(t, "quarantine")
	})

	t.Run("by command", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		s.says(t, false, "node-4 has no bridge", "vm", "home", v.id, "--here", "--bridge", "br9")
		s.says(t, true, "has no tunnel", "vm", "home", v.id, "--here")
		if bridge := v.bridge(t); bridge != "br0" {
			t.Errorf("after the command, the VM is in %s", bridge)
		}
		eventually(t, "the VM is in its node's segment", func() error { return errorIf(!v.isIn(t, routerB), "no answer") })
		s.says(t, true, "needs no tunnel", "vm", "home", v.id, "node-3", "--bridge", "br0")
		s.says(t, false, "name a bridge of node-2", "vm", "home", v.id, "node-2")

		in(t, s.ns("node-2"), "nft", "add table inet closed { chain in { type filter hook input priority 0; udp dport 4789 drop; }; }")
		out, err := s.palisade(t, "vm", "home", v.id, "node-2", "--bridge", "br0")
		if err == nil || !strings.Contains(out, "arrives at UDP port 4789 of 10.90.0.2") || !strings.Contains(out, "; nothing was changed") {
			t.Fatalf("with a closed port: %v\n%s", err, out)
		}
		if bridge := v.bridge(t); bridge != "br0" {
			t.Errorf("a link that does not work has taken the VM into %s", bridge)
		}
		v.awaitNoLink(t)
		in(t, s.ns("node-2"), "nft", "delete table inet closed")
		s.says(t, true, "has a tunnel to br0 of node-2", "vm", "home", v.id, "node-2", "--bridge", "br0")
		if !strings.HasPrefix(v.bridge(t), "ps") {
			t.Error("the command has returned before the VM was connected")
		}
		v.reaches(t, outside, true)
	})

	t.Run("back in its segment", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		v.migrate(t, "node-1")
		v.reaches(t, outside, true)
		eventually(t, "its link is removed", func() error {
			return errorIf(strings.Contains(in(t, s.ns("node-1"), "ip", "link"), "VM "+v.id+"\n"), "node-1 has its tunnel")
		})
		s.restartAgent(t, "node-1")
		s.away(t, s.into("br0"))
		v.awaitNoLink(t)
		v.reaches(t, outside, true)
	})

	for _, v := range []*vm{transient, changed} {
		v.await(t, "keeps its home without a link", func(d *document) bool { return len(d.Details.Move.Kept) == 1 })
	}
	transient.start(t, "node-3")
	transient.awaitLink(t, "node-1", "")
	transient.reaches(t, outside, true)
	changed.plug = s.into("quarantine")
	changed.start(t, "node-3")
	changed.awaitNoLink(t)
	changed.awaitBridge(t, "quarantine")
}

// TestSlowALinkKeepsWhatTheHosterSet checks ports, firewalls, the config and the end of a home node.
func TestSlowALinkKeepsWhatTheHosterSet(t *testing.T) {
	t.Parallel()
	s := newSite(t, "[move]\nbridges = [\"!never*\", \"always0\"]\n")

	t.Run("isolation", func(t *testing.T) {
		isolated := func(t *testing.T, v *vm, node string) {
			t.Helper()
			s.into("br0")(t, v, node)
			if node != "node-4" {
				batch(t, "bridge", s.ns(node), "link set dev "+v.tap+" isolated on learning off", "fdb replace "+v.mac+" dev "+v.tap+" master static")
			}
		}
		neighbour, open := s.newVM(t, "10.90.8.1/16", routerA, isolated), s.newVM(t, "10.90.8.2/16", routerA, s.into("br0"))
		neighbour.start(t, "node-1")
		open.start(t, "node-1")
		v := s.away(t, isolated)
		v.reaches(t, open.address, true)
		neighbour.reaches(t, open.address, true)
		if v.pings(t, neighbour.address) {
			t.Error("through its link, an isolated VM reaches another one")
		}
		ip(t, v.ns, "link set eth0 address 52:54:00:00:00:99")
		if v.pings(t, open.address) {
			t.Error("through its link, a VM whose port did not learn can use another MAC address")
		}
	})

	t.Run("a firewall that accepts only br0", func(t *testing.T) {
		node := s.ns("node-3")
		in(t, node, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
		in(t, node, "nft", "add table inet host { chain pass { type filter hook forward priority 0; policy drop; iifname br0 oifname br0 accept; }; }")
		v := s.newVM(t, "10.90.8.3/16", routerA, s.into("br0"))
		v.start(t, "node-1")
		v.tell(t, "node-3", "incoming")
		s.awaitProblem(t, "node-3", "iptables -I FORWARD -i ps+ -o ps+ -j ACCEPT; ip6tables -I FORWARD", true)
		in(t, node, "nft", `add rule inet host pass iifname "ps*" oifname "ps*" accept`)
		v.migrate(t, "node-3")
		v.reaches(t, outside, true)
		v.stop(t, "")
	})

	t.Run("the config decides", func(t *testing.T) {
		for _, node := range []string{"node-1", "node-4"} {
			ip(t, s.ns(node), "link add never0 up type bridge", "link add always0 up type bridge", "link add unknown0 up type bridge")
		}
		moved := func(bridge, network string) (v, neighbour *vm) {
			v, neighbour = s.newVM(t, network+"5/24", network+"1", s.into(bridge)), s.newVM(t, network+"6/24", network+"1", s.into(bridge))
			v.start(t, "node-1")
			neighbour.start(t, "node-1")
			v.migrate(t, "node-4")
			return v, neighbour
		}
		unlinked := func(d *document) bool { return len(d.Details.Move.Unlinked) == 1 && len(d.Details.Move.Links) == 0 }
		v, neighbour := moved("always0", "192.168.1.")
		v.reaches(t, neighbour.address, true)

		v, _ = moved("never0", "192.168.2.")
		if u := v.await(t, "got no tunnel", unlinked).Details.Move.Unlinked[0]; u.Doubt || !strings.Contains(u.Why, "excludes never0") {
			t.Errorf("%+v", u)
		}

		v, neighbour = moved("unknown0", "192.168.3.")
		u := v.await(t, "got no tunnel", unlinked).Details.Move.Unlinked[0]
		s.awaitProblem(t, "node-4", "unknown0 of node-1 has no uplink", true)
		s.says(t, true, u.Command, "vm", "show", v.id)
		s.says(t, true, "has a tunnel to unknown0 of node-1", strings.Fields(u.Command)[1:]...)
		v.reaches(t, neighbour.address, true)
		s.awaitProblem(t, "node-4", "vm_left_segment", false)
	})

	t.Run("the home bridge loses its uplink", func(t *testing.T) {
		// Without an address of its own, the bridge may take that of the port that is unplugged below, where the router still answers ARP.
		ip(t, s.router, "link add public address 02:00:00:00:99:02 up type bridge", "addr add 10.120.0.254/24 dev public")
		for _, node := range nodes[:2] {
			s.cable(t, node, "eth1", "public")
			ip(t, s.ns(node), "link add public0 up type bridge", "link set eth1 master public0")
		}
		ip(t, s.ns("node-2"), "link set eth1 mtu 9000")
		ip(t, s.ns("node-4"), "link add public0 up type bridge")
		v := s.newVM(t, "10.120.0.9/24", "10.120.0.254", s.into("public0"))
		v.start(t, "node-1")
		v.reaches(t, outside, true)
		v.migrate(t, "node-4")
		v.awaitLink(t, "node-1", "node-2")

		ip(t, s.router, "link set eth1-node-1 nomaster") // the carrier stays
		v.awaitLink(t, "node-2", "")
		v.reaches(t, outside, true)
		if bridge := in(t, s.ns("node-2"), "ip", "link", "show", "public0"); !strings.Contains(bridge, "mtu 9000") {
			t.Errorf("the tunnel has lowered the MTU of the spare's bridge: %s", bridge)
		}

		t.Log("a spare is connected to the network of the nodes, and then the home node is drained")
		ip(t, s.router, "link set eth1-node-1 master public")
		v.awaitLink(t, "node-2", "node-1")
		ip(t, s.router, "link add management up type bridge", "link set eth1-node-1 master management")
		s.says(t, true, "needed by", "node", "drain", "node-2")
		v.await(t, "stays with its home node", func(d *document) bool {
			return len(d.Details.Move.Links) == 1 && strings.Contains(d.Details.Move.Links[0].Why, "public0 of node-1 does not hear the segment")
		})
		s.says(t, false, v.id, "node", "retire", "node-2")
		v.reaches(t, outside, true)
		var node struct{ State string }
		if err := s.Call(t.Context(), "node-3", http.MethodGet, "/v1/nodes/node-2", nil, &node); err != nil || node.State == "retired" {
			t.Errorf("node-2 is %s: %v", node.State, err)
		}
	})
}
