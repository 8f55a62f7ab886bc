package platforms

import (
	"fmt"
	"testing"
)

func TestSlowImitatedProxmox(t *testing.T) {
	s, cluster := newSite(t), newProxmox(t)
	for range 2 {
		cluster.addNode(t, s).sh(t, `sed -i -e 's|^# owner_pool = .*|owner_pool = "clients/*"|' -e 's|^# owner_tag = .*|owner_tag = "owner-"|' \
			/etc/palisade/palisade.toml`)
	}
	cluster.firewallOff = s.nodes[1]
	runImitation(t, s, cluster)
}

// operations begin and end with the VM on the first node. They leave the second node without quorum, and with the VM in its replica.
func (p *proxmox) operations(vm *imitatedVM) []Operation {
	first, second := vm.node.site.nodes[0], vm.node.site.nodes[1]
	return []Operation{
		{Name: "pmxcfs is stopped", Do: func(t *testing.T) {
			p.whileStopped(t, first, func() { first.awaitLog(t, "/etc/pve/local: no such file") })
		}},
		{Name: "rollback to a former owner's snapshot", Do: func(t *testing.T) { p.rollBack(t, vm) }},
		{Name: "restore in place", Do: func(t *testing.T) { p.restoreInPlace(t, vm) }},
		// Only the name of the tap can stop the VM in the next two operations.
		{Name: "another NIC while the agent is down", Do: func(t *testing.T) {
			first.withoutAgent(t, vm, func() {
				p.unplug(t, first, vm)
				vm.powerOff(t)
				vm.nic = 7
				vm.renewMAC(t)
				p.writeConfig(t, vm, "")
				vm.powerOn(t, vm.tap(), "")
				p.plug(t, vm)
			})
		}},
		{Name: "migration with a new MAC to a node without its agent", Node: "n2", Do: func(t *testing.T) {
			second.withoutAgent(t, vm, func() {
				vm.renewMAC(t)
				ip(t, vm.netns, "link set eth0 address %s", vm.mac())
				p.beginMigration(t, vm, second)
				p.finishMigration(t, vm, second)
			})
		}},
		{Name: "recovery from a node without quorum", Node: "n1", Do: func(t *testing.T) {
			p.stop(t, vm)
			second.awaitVM(t, vm.ID, "stopped")
			p.setQuorum(t, second, false)
			second.awaitLog(t, "no corosync quorum")
			p.moveStopped(t, vm, first)
			p.start(t, vm)
		}},
	}
}

// rollBack brings back a config with another owner's tag. It also leaves the VM without a trusted address.
func (p *proxmox) rollBack(t *testing.T, vm *imitatedVM) {
	t.Helper()
	former := *vm
	former.owner = "acct-7"
	sections := "parent: old\n\n[PENDING]\nname: pending\n\n[old]\n" + former.config()
	p.change(t, `rm "$1"`, vm.firewallPath())
	p.writeConfig(t, vm, sections)
	p.stop(t, vm)
	vm.node.awaitVM(t, vm.ID, "stopped")
	p.writeConfig(t, &former, sections)
	p.start(t, vm)
	vm.node.awaitVM(t, vm.ID, "running")
	if known, err := vm.node.api(t).VM(t.Context(), vm.ID); err != nil || known.Owner != vm.owner {
		t.Errorf("after the rollback, the owner is %q: %v", known.Owner, err)
	}
	vm.node.awaitLog(t, "vm_owner_restored")
}

// restore follows qmrestore, whose config says nothing about the VM while the disks are copied.
func (p *proxmox) restore(t *testing.T, vm *imitatedVM) {
	t.Helper()
	p.write(t, vm.configPath(vm.node), "memory: 128\n")
	marker := &imitatedVM{number: 900, name: "marker", host: 29, node: vm.node} // once the agent reports it, it has read the stub too
	p.writeConfig(t, marker, "")
	vm.node.awaitVM(t, "pve-900", "stopped")
	p.undefine(t, marker)
	p.define(t, vm)
}

// restoreInPlace overwrites the VM with a backup that has another owner's tag.
func (p *proxmox) restoreInPlace(t *testing.T, vm *imitatedVM) {
	t.Helper()
	former := *vm
	former.owner = "acct-8"
	p.stop(t, vm)
	p.writeConfig(t, vm, "lock: create\n")
	p.restore(t, &former)
	p.change(t, `rm "$1"`, vm.firewallPath())
	p.start(t, vm)
	vm.node.awaitVM(t, vm.ID, "running")
	if known, err := vm.node.api(t).VM(t.Context(), vm.ID); err != nil || known.Owner != vm.owner {
		t.Errorf("after the restore, the owner is %q: %v", known.Owner, err)
	}
}

// createNext follows "qm clone --full --pool" to the second node, for a panel that sets only ipconfig0.
func (p *proxmox) createNext(t *testing.T, vm *imitatedVM) (owner string) {
	t.Helper()
	id := fmt.Sprint("pve-", vm.number)
	vm.node.awaitVM(t, id, "gone")
	vm.node = vm.node.site.nodes[1]
	p.setQuorum(t, vm.node, true)
	p.write(t, vm.configPath(vm.node), "lock: clone\n")
	vm.node.awaitLog(t, "the inventory can be read again")
	vm.node.site.nodes[0].awaitVM(t, id, "gone")
	owner, vm.owner = vm.owner, "" // it gets no tag
	p.writeConfig(t, vm, "")
	vm.node.awaitVM(t, id, "stopped")
	p.write(t, "user.cfg", fmt.Sprintf("pool:clients/%s::%d::\n", owner, vm.number))
	return owner
}

// withoutAgent stops the node's agent for a change, until the VM has tried to send.
func (n *node) withoutAgent(t *testing.T, vm *imitatedVM, change func()) {
	t.Helper()
	n.Must(t, "systemctl", "stop", "palisade")
	change()
	if n.site.arrives(t, &vm.Guest, vm.Addresses[0].String()) {
		t.Errorf("the VM is online while the agent of %s is down", n.name)
	}
	n.Must(t, "systemctl", "start", "palisade")
}

// awaitLog makes the node's agent read its hypervisor, until its present process has logged a text.
func (n *node) awaitLog(t *testing.T, text string) {
	t.Helper()
	const search = `touch /run/palisade/look; journalctl -q -I -u palisade | grep -qF "$0"`
	eventually(t, n.name+" logs "+text, func() error {
		_, err := n.Try("sh", "-ec", search, text)
		return err
	})
}
