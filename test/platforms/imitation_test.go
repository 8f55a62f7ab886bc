package platforms

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// imitatedVM is a guest of a hypervisor that can't run here. It is a network namespace, and a veth takes the place of its tap.
type imitatedVM struct {
	Guest
	number int // as in Proxmox VE and OpenVZ
	name   string
	host   int // ends its addresses; two digits
	role   Role
	owner  string
	life   int // how many VMs have had its number before
	nic    int // the N of netN in Proxmox VE
	macs   int // how often its MAC address has changed

	node    *node // on which it runs, or last ran
	netns   string
	process *exec.Cmd
}

// newVM prepares a VM that no hypervisor knows yet.
func (s *site) newVM(t *testing.T, vm *imitatedVM) *imitatedVM {
	t.Helper()
	testenv.NeedPrograms(t, "busybox")
	vm.ID, vm.Addresses, vm.netns = vm.name, hostAddresses(vm.host), nstest.New(t).Name
	vm.Run = func(line string) (string, error) {
		return command.Try("ip", "netns", "exec", vm.netns, "sh", "-c", line)
	}
	s.pin(t, vm.host, vm.mac())
	t.Cleanup(vm.kill)
	return vm
}

func (vm *imitatedVM) mac() string { return fmt.Sprintf("bc:24:11:00:%02x:%d", vm.macs, vm.host) }

// renewMAC picks another MAC address for the VM's next start, and tells the router.
func (vm *imitatedVM) renewMAC(t *testing.T) {
	t.Helper()
	vm.macs++
	vm.node.site.pin(t, vm.host, vm.mac())
}

// master returns the option of ip(8) that puts an interface into a bridge, or into none if bridge is empty.
func master(bridge string) string {
	if bridge == "" {
		return ""
	}
	return "master " + bridge
}

// powerOn connects the VM to a bridge of its node, and starts its beacon.
func (vm *imitatedVM) powerOn(t *testing.T, tap, bridge string) {
	t.Helper()
	ip(t, vm.node.Netns, "link add %s up %s type veth peer name eth0 address %s netns %s", tap, master(bridge), vm.mac(), vm.netns)
	command.Must(t, "ip", "netns", "exec", vm.netns, "sh", "-ec", bridgedNetwork(vm.host))
	process := exec.Command("ip", "netns", "exec", vm.netns, "unshare", "--pid", "--kill-child",
		"sh", "-c", vm.node.site.Beacon(vm.role)+"; sleep infinity")
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	vm.process = process
}

func (vm *imitatedVM) powerOff(t *testing.T) {
	t.Helper()
	vm.kill()
	ip(t, vm.netns, "link del eth0")
}

func (vm *imitatedVM) kill() {
	if vm.process != nil {
		_ = vm.process.Process.Kill()
		_ = vm.process.Wait() // it was killed
		vm.process = nil
	}
}

// switchOver moves the running VM to a bridge of another node.
func (vm *imitatedVM) switchOver(t *testing.T, to *node, tap, bridge string) {
	t.Helper()
	ip(t, vm.node.Netns, "link set %s netns %s", tap, to.Netns)
	ip(t, to.Netns, "link set %s up %s", tap, master(bridge))
	vm.node = to
}

// hypervisor is an imitation that changes files and interfaces as the real one does.
type hypervisor interface {
	define(t *testing.T, vm *imitatedVM) // creates or changes the config of a stopped VM on vm.node
	undefine(t *testing.T, vm *imitatedVM)
	restore(t *testing.T, vm *imitatedVM) // from a backup
	start(t *testing.T, vm *imitatedVM)
	stop(t *testing.T, vm *imitatedVM)
	migrate(t *testing.T, vm *imitatedVM, to *node)
	moveStopped(t *testing.T, vm *imitatedVM, to *node)
	// createNext defines the VM of the next customer, and returns the owner that the hypervisor reports.
	createNext(t *testing.T, vm *imitatedVM) (owner string)
	operations(vm *imitatedVM) []Operation // that only this hypervisor has
}

// runImitation runs the suite on a site with two nodes.
func runImitation(t *testing.T, s *site, h hypervisor) {
	first, second := s.nodes[0], s.nodes[1]
	vm := s.newVM(t, &imitatedVM{number: 100, name: "target", host: 21, role: Target, owner: "acct-42", node: first})
	bystander := s.newVM(t, &imitatedVM{number: 101, name: "bystander", host: 22, role: Bystander, node: first})
	for _, guest := range []*imitatedVM{vm, bystander} {
		h.define(t, guest)
		h.start(t, guest)
	}
	whileStopped := func(change func(*testing.T)) func(*testing.T) {
		return func(t *testing.T) {
			h.stop(t, vm)
			change(t)
			h.start(t, vm)
		}
	}
	api := s.formFleet(t)
	operations := []Operation{
		{Name: "stop", Stops: true, Do: func(t *testing.T) { h.stop(t, vm) }},
		{Name: "start", Do: func(t *testing.T) { h.start(t, vm) }},
		{Name: "rename", Do: whileStopped(func(t *testing.T) {
			vm.name, vm.ID = "renamed", "renamed"
			h.define(t, vm)
		})},
		{Name: "restore a backup", Do: whileStopped(func(t *testing.T) {
			known, err := api.VM(t.Context(), vm.name) // only its id finds a VM that is gone
			must(t, err)
			h.undefine(t, vm)
			first.awaitVM(t, known.ID, "gone")
			h.restore(t, vm)
			first.awaitVM(t, known.ID, "stopped")
		})},
		{Name: "restart while the agent is down", Do: func(t *testing.T) {
			first.Must(t, "systemctl", "stop", "palisade")
			h.stop(t, vm)
			h.start(t, vm)
			first.Must(t, "systemctl", "start", "palisade")
		}},
		{Name: "live migration", Node: "n2", Do: func(t *testing.T) { h.migrate(t, vm, second) }},
		{Name: "power cut", Node: "n2", Do: whileStopped(second.powerCycle)},
		{Name: "offline migration", Node: "n1", Do: whileStopped(func(t *testing.T) {
			h.moveStopped(t, vm, first)
			first.awaitVM(t, vm.ID, "stopped")
		})},
	}
	operations = append(operations, h.operations(vm)...)
	operations = append(operations,
		Operation{Name: "delete", Stops: true, Do: func(t *testing.T) {
			first.sh(t, "palisade vm set %s --address %s", vm.ID, vm.Addresses[0])
			h.stop(t, vm)
			h.undefine(t, vm)
		}},
		NextCustomer(func(t *testing.T) string {
			vm.name, vm.ID, vm.owner, vm.nic = "next", "next", "acct-77", 0
			vm.life++
			vm.renewMAC(t)
			owner := h.createNext(t, vm)
			h.start(t, vm)
			return owner
		}))
	Run(t, Platform{API: api, Outside: s.Outside, Target: &vm.Guest, Bystander: &bystander.Guest, Operations: operations})
}
