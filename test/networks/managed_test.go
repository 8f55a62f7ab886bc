package networks

import (
	"strings"
	"syscall"
	"testing"
)

// TestSlowManagedNICs: a NIC whose network a platform manages gets neither a test frame nor a link, unless an admin asks.
func TestSlowManagedNICs(t *testing.T) {
	t.Parallel()
	s := newSite(t, "[move]\nbridges = [\"asked\"]\n")
	startManaged := func(t *testing.T, address, bridge, node string) *vm {
		v := s.newVM(t, address, routerA, s.into(bridge))
		v.managedBy = "openstack"
		v.start(t, node)
		return v
	}

	t.Run("left alone until a command", func(t *testing.T) {
		in(t, s.ns("node-1"), "nft", "add table bridge probes; add chain bridge probes out { type filter hook output priority 0; }; "+
			`add rule bridge probes out oifname != "palcan*" ether type 0x88b5 counter`)
		probed := func() bool {
			return !strings.Contains(in(t, s.ns("node-1"), "nft", "list table bridge probes"), "packets 0 ")
		}
		v := startManaged(t, "10.90.8.1/16", "br0", "node-1")
		v.migrate(t, "node-4")
		if d := v.awaitNoLink(t); len(d.Details.Move.Unlinked) > 0 || v.bridge(t) != "br0" || probed() {
			t.Fatalf("the VM is in %s, test frames: %v, document: %+v", v.bridge(t), probed(), d)
		}
		s.says(t, true, "node-1", "vm", "home", v.id, "node-1")
		v.reaches(t, outside, true)
		if !probed() {
			t.Error("the counter does not see test frames")
		}
	})

	t.Run("asked for in the config", func(t *testing.T) {
		ip(t, s.ns("node-1"), "link add asked address 02:00:00:00:77:01 up type bridge", "addr add 10.77.0.1/24 dev asked")
		ip(t, s.ns("node-4"), "link add asked up type bridge")
		v := startManaged(t, "10.77.0.2/24", "asked", "node-1")
		v.migrate(t, "node-4")
		v.reaches(t, "10.77.0.1", true)
	})

	t.Run("a link from before the upgrade", func(t *testing.T) {
		v := s.away(t, s.into("br0"))
		v.managedBy = "opennebula"
		v.tell(t, v.node, "running")
		s.restartAgent(t, v.node)
		v.awaitLink(t, "node-1", "")
		s.awaitProblem(t, v.node, "managed_nic_tunneled VM "+v.id, true)
		v.reaches(t, outside, true)
		v.restart(t, "node-3")
		v.reaches(t, outside, true)
		v.migrate(t, "node-4")
		v.awaitLink(t, "node-1", "")
		v.reaches(t, outside, true)
		s.says(t, true, "node-1", "vm", "home", v.id, "node-1", "--bridge", "br0")
		s.awaitProblem(t, v.node, "managed_nic_tunneled", false)
		v.reaches(t, outside, true)
	})

	t.Run("the old node's agent is down", func(t *testing.T) {
		v := startManaged(t, "10.90.8.2/16", "br0", "node-2")
		if err := s.KillAgent(t.Context(), "node-2", syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		v.migrate(t, "node-4") // fails if node-4 refuses the VM
		v.awaitBridge(t, "br0")
	})
}
