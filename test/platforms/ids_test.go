package platforms

import (
	"errors"
	"strings"
	"testing"
)

// TestSlowProxmoxNodesWithTheSameNumbers has two standalone nodes with a VM 100 each. The blocked one then moves to the other node, as with
// "qm remote-migrate", which leaves the source defined.
func TestSlowProxmoxNodesWithTheSameNumbers(t *testing.T) {
	s, source, destination := newSite(t), newProxmox(t), newProxmox(t)
	first, second := destination.addNode(t, s), source.addNode(t, s)
	bystander := s.newVM(t, &imitatedVM{number: 100, name: "bystander", host: 22, role: Bystander, node: first})
	target := s.newVM(t, &imitatedVM{number: 100, name: "target", host: 21, role: Target, node: second})
	for vm, p := range map[*imitatedVM]*proxmox{bystander: destination, target: source} {
		p.define(t, vm)
		p.start(t, vm)
	}
	bystander.ID = "pve-100" // the first node keeps the default prefix
	api := s.formFleet(t)
	remoteMigrate := func(t *testing.T) {
		source.stop(t, target)
		target.node, target.number, target.ID = first, 101, "pve-101"
		destination.define(t, target)
		eventually(t, "the new id is blocked", func() error {
			vm, err := api.VM(t.Context(), target.ID)
			if err == nil && len(vm.Blocks) == 0 {
				return errors.New("it has no block")
			}
			return err
		})
		destination.start(t, target)
	}
	Run(t, Platform{API: api, Outside: s.Outside, Target: &target.Guest, Bystander: &bystander.Guest, Operations: []Operation{
		{Name: "remote migration", Node: "n1", Do: remoteMigrate},
	}})
}

// TestSlowAnIncusCopyRestoresAnInheritedSnapshot gives the blocked copy the UUID of its original, which is the bystander.
func TestSlowAnIncusCopyRestoresAnInheritedSnapshot(t *testing.T) {
	s := newSite(t)
	n := s.addIncus(t)
	original := n.launch(t, "original", Target, routedNIC(t, n, 21))
	target := &container{name: "copy", Guest: Guest{Addresses: original.Addresses}}
	target.Run = func(line string) (string, error) { return n.Try("incus", "exec", target.name, "--", "sh", "-c", line) }
	n.sh(t, "incus stop -f original; incus snapshot create original inherited; incus copy original copy")
	uuid := func(t *testing.T) string {
		return strings.TrimSpace(n.Must(t, "incus", "config", "get", target.name, "volatile.uuid"))
	}
	nic := routedNIC(t, n, 22)
	target.ID, original.Addresses = uuid(t), nic.addresses
	n.Must(t, "incus", "config", "set", "original", "environment.BOOT="+s.Beacon(Bystander))
	n.sh(t, "incus config device set original eth0 %s; incus start original copy", nic.options)
	Run(t, Platform{API: s.formFleet(t), Outside: s.Outside, Target: &target.Guest, Bystander: &original.Guest, Operations: []Operation{
		{Name: "restore", Do: func(t *testing.T) {
			n.sh(t, "incus snapshot restore copy inherited")
			if got := uuid(t); got != original.ID {
				t.Fatalf("the copy has the UUID %s, and not that of its original", got)
			}
		}},
		{Name: "rename while the agent is down", Do: func(t *testing.T) {
			n.sh(t, "systemctl stop palisade; incus stop -f copy; incus rename copy renamed; systemctl start palisade; incus start renamed")
			target.name = "renamed"
		}},
	}})
}
