package platforms

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/test/internal/command"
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
	routed             bool // as in OpenVZ 9; otherwise the VMs are bridged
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
	entry: prlctlEntry, outgoing: "migrating", incoming: "migrating", noOwners: true, routed: true,
}

func tapOf(vm *imitatedVM) string { return fmt.Sprintf("veth%d.0", vm.number) }

// vethOf names a veth as OpenVZ does, after the last four bytes of its MAC address.
func vethOf(vm *imitatedVM) string { return "veth" + strings.ReplaceAll(vm.mac(), ":", "")[4:] }

func documentEntry(vm *imitatedVM, phase string) string {
	return fmt.Sprintf(`{"id": "vm%d", "name": %q, "owner": %q, "phase": %q, "nics": [{"mac": %q, "tap": %q, "addresses": [%q, %q]}]}`,
		vm.number, vm.name, vm.owner, phase, vm.mac(), tapOf(vm), vm.Addresses[0], vm.Addresses[1])
}

func prlctlEntry(vm *imitatedVM, state string) string {
	nic := fmt.Sprintf(`{"dev": %q, "enabled": true, "ifname": "venet0", "type": "routed", "mac": %q, "ips": "%s %s ", "state": "connected"}`,
		vethOf(vm), strings.ToUpper(strings.ReplaceAll(vm.mac(), ":", "")), vm.Addresses[0], vm.Addresses[1])
	return fmt.Sprintf(`{"ID": "5a2f90e1-03ab-4d59-%04d-%012d", "Name": %q, "Type": "CT", "State": %q, "Hardware": {"venet0": %s}}`,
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
func (l listed) restore(t *testing.T, vm *imitatedVM)  { l.define(t, vm) }
func (l listed) undefine(t *testing.T, vm *imitatedVM) { l.publish(t, vm.node, vm, "") }

// start lists the VM as running only when it already sends, which is the harder order for the agent.
func (l listed) start(t *testing.T, vm *imitatedVM) {
	if l.routed {
		vm.powerOn(t, vethOf(vm), "")
		routeVeth(t, vm)
	} else {
		vm.powerOn(t, tapOf(vm), "br0")
	}
	l.publish(t, vm.node, vm, "running")
}

// routeVeth does the work of vzctl's network scripts: the node routes the container's addresses, and stands in for it on the uplink.
func routeVeth(t *testing.T, vm *imitatedVM) {
	t.Helper()
	const hostMAC, gateway = "fe:37:72:00:00:01", "fe80::ffff:1:1"
	ip(t, vm.node.Netns, `link set %[1]s address %[2]s
		addr add %[3]s/128 dev %[1]s nodad
		route add %[4]s dev %[1]s
		route add %[5]s dev %[1]s`, vethOf(vm), hostMAC, gateway, vm.Addresses[0], vm.Addresses[1])
	command.Must(t, "ip", "netns", "exec", vm.node.Netns, "sysctl", "-qw", "net.ipv4.conf."+vethOf(vm)+".proxy_arp=1")
	ip(t, vm.netns, `neigh replace 192.0.2.1 lladdr %[1]s dev eth0 nud permanent
		neigh replace %[2]s lladdr %[1]s dev eth0 nud permanent
		route replace ::/0 via %[2]s dev eth0`, hostMAC, gateway)
	vm.node.site.pin(t, vm.host, fmt.Sprint("02:00:00:00:01:", vm.node.host))
}

func (l listed) stop(t *testing.T, vm *imitatedVM) {
	vm.powerOff(t)
	l.publish(t, vm.node, vm, "stopped")
}

func (l listed) migrate(t *testing.T, vm *imitatedVM, to *node) {
	from := vm.node
	l.publish(t, from, vm, l.outgoing)
	l.publish(t, to, vm, l.incoming)
	if l.routed {
		vm.switchOver(t, to, vethOf(vm), "")
		routeVeth(t, vm)
	} else {
		vm.switchOver(t, to, tapOf(vm), "br0")
	}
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
