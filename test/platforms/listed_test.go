package platforms

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestReleaseImitatedOpenVZ(t *testing.T) { testListed(t, openVZ) }
func TestReleaseStatic(t *testing.T)         { testListed(t, staticFiles) }
func TestReleaseExec(t *testing.T)           { testListed(t, execProgram) }

func testListed(t *testing.T, h listed) {
	s := newSite(t)
	h.addNode(t, s)
	h.addNode(t, s)
	runImitation(t, s, h)
}

// listed is a hypervisor that keeps one JSON file for each VM in /srv/vms, from which its list is made.
type listed struct {
	programs map[string]string // scripts by path
	config   string            // the section [inventory], if init can't detect the hypervisor
	entry    func(vm *imitatedVM, state string) string
	// The states of a migrating VM at its source and at its destination.
	outgoing, incoming string
	noOwners           bool
}

var staticFiles = listed{
	config: "driver = 'static'\nstatic.dir = '/srv/vms'\n",
	entry:  documentEntry, outgoing: "running", incoming: "incoming",
}

var execProgram = listed{
	programs: map[string]string{"/usr/bin/list-vms": `find /srv/vms -name '*.json' -exec cat {} + && echo '{"end": true}'`},
	config:   "driver = 'exec'\nexec.command = ['/usr/bin/list-vms']\n",
	entry:    documentEntry, outgoing: "running", incoming: "incoming",
}

// openVZ has a prlctl that only root may run, like the real one. "prlctl monitor" prints changes until its input ends.
var openVZ = listed{
	programs: map[string]string{"/usr/bin/prlctl": `[ "$(id -u)" = 0 ] || exit 1
		case "$*" in
		"list -a -i -j") list=$(find /srv/vms -name '*.json' -exec cat {} +) && echo "[$(echo "$list" | paste -sd,)]" ;;
		monitor) tail -f /srv/events & cat > /dev/null; kill $! ;;
		*) exit 1 ;;
		esac`},
	entry: prlctlEntry, outgoing: "migrating", incoming: "migrating", noOwners: true,
}

func vethOf(vm *imitatedVM) string { return fmt.Sprintf("veth%d.0", vm.number) }

func documentEntry(vm *imitatedVM, phase string) string {
	return fmt.Sprintf(`{"id": "vm%d", "name": %q, "owner": %q, "phase": %q, "nics": [{"mac": %q, "tap": %q, "addresses": [%q, %q]}]}`,
		vm.number, vm.name, vm.owner, phase, vm.mac(), vethOf(vm), vm.Addresses[0], vm.Addresses[1])
}

func prlctlEntry(vm *imitatedVM, state string) string {
	nic := fmt.Sprintf(`{"enabled": true, "dev": %q, "network": "Bridged", "mac": %q, "ips": "%s/255.255.255.0 %s/64 "}`,
		vethOf(vm), strings.ToUpper(strings.ReplaceAll(vm.mac(), ":", "")), vm.Addresses[0], vm.Addresses[1])
	return fmt.Sprintf(`{"ID": "5a2f90e1-03ab-4d59-%04d-%012d", "Name": %q, "Type": "CT", "State": %q, "Hardware": {"net0": %s}}`,
		vm.life, vm.number, vm.name, state, nic)
}

func (l listed) addNode(t *testing.T, s *site) *node {
	t.Helper()
	n := s.addNode(t, func(n *node) {
		for path, script := range l.programs {
			n.Write(t, path, "#!/bin/sh\n"+script+"\n")
			must(t, os.Chmod(n.Root+path, 0o755))
		}
	})
	n.sh(t, "mkdir /srv/vms; touch /srv/events")
	if l.config != "" {
		n.Write(t, "/etc/palisade/palisade.toml", "[inventory]\n"+l.config)
	}
	return n
}

// publish sets a VM's state on a node. An empty state removes the VM.
func (l listed) publish(t *testing.T, n *node, vm *imitatedVM, state string) {
	t.Helper()
	path := fmt.Sprintf("%s/srv/vms/%d.json", n.Root, vm.number)
	if state == "" {
		must(t, os.Remove(path))
	} else {
		n.Write(t, "/srv/draft", l.entry(vm, state)+"\n")
		must(t, os.Rename(n.Root+"/srv/draft", path))
	}
	n.sh(t, `printf '{\n\t"event_type": "VM_STATE_CHANGED"\n}\n' >> /srv/events`)
}

func (l listed) define(t *testing.T, vm *imitatedVM)   { l.publish(t, vm.node, vm, "stopped") }
func (l listed) undefine(t *testing.T, vm *imitatedVM) { l.publish(t, vm.node, vm, "") }

// start lists the VM as running only when it already sends, which is the harder order for the agent.
func (l listed) start(t *testing.T, vm *imitatedVM) {
	vm.powerOn(t, vethOf(vm), "br0")
	l.publish(t, vm.node, vm, "running")
}

func (l listed) stop(t *testing.T, vm *imitatedVM) {
	vm.powerOff(t)
	l.publish(t, vm.node, vm, "stopped")
}

func (l listed) migrate(t *testing.T, vm *imitatedVM, to *node) {
	from := vm.node
	l.publish(t, from, vm, l.outgoing)
	l.publish(t, to, vm, l.incoming)
	vm.switchOver(t, to, vethOf(vm), "br0")
	l.publish(t, to, vm, "running")
	l.publish(t, from, vm, "")
}

func (l listed) moveStopped(t *testing.T, vm *imitatedVM, to *node) {
	l.undefine(t, vm)
	vm.node = to
	l.define(t, vm)
}

func (l listed) createNext(t *testing.T, vm *imitatedVM) string {
	l.define(t, vm)
	if l.noOwners {
		return ""
	}
	return vm.owner
}

func (listed) operations(*imitatedVM) []Operation { return nil }
