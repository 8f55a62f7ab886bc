package platforms

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// proxmox imitates a cluster of Proxmox VE: the files of /etc/pve with their modes, QEMU's sockets, and the bridges and qdiscs of NICs with
// firewall=1 and a rate. A standalone node is a cluster of its own. VLANs need another kernel, so test/networks has those.
type proxmox struct {
	pmxcfs
	firewallOff *node // its firewall daemon has set no flag, so taps get no firewall bridge
}

func newProxmox(t *testing.T) *proxmox {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
	ca, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	p := &proxmox{pmxcfs: pmxcfs{replicas: map[*node]*replica{}}}
	p.write(t, ".vmlist", "{}\n")
	p.write(t, "user.cfg", "")
	p.write(t, "pve-root-ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca})))
	return p
}

func (p *proxmox) addNode(t *testing.T, s *site) *node {
	t.Helper()
	n := s.addNode(t, func(n *node) { p.mount(t, n) })
	n.sh(t, "touch /usr/bin/pvesh")
	return n
}

func (vm *imitatedVM) tap() string          { return fmt.Sprintf("tap%di%d", vm.number, vm.nic) }
func (vm *imitatedVM) firewallPath() string { return fmt.Sprintf("firewall/%d.fw", vm.number) }

func (vm *imitatedVM) configPath(on *node) string {
	return fmt.Sprintf("nodes/%s/qemu-server/%d.conf", on.name, vm.number)
}

func (vm *imitatedVM) config() string {
	config := fmt.Sprintf("name: %s\nsmbios1: uuid=7c0e4b52-91d3-4a6f-%04d-%012d\n", vm.name, vm.life, vm.host)
	config += fmt.Sprintf("net%d: virtio=%s,bridge=br0,firewall=1,rate=125\n", vm.nic, strings.ToUpper(vm.mac()))
	if vm.life > 0 {
		config += fmt.Sprintf("ipconfig%d: ip=%s/24\n", vm.nic, vm.Addresses[0])
	}
	if vm.owner != "" {
		config += "tags: owner-" + vm.owner + "\n"
	}
	return config
}

func (p *proxmox) define(t *testing.T, vm *imitatedVM) {
	t.Helper()
	p.change(t, `[ ! -e "$1" ] || exit 0; `+replaceFile, vm.configPath(vm.node), "lock: create\n")
	p.write(t, vm.firewallPath(), fmt.Sprintf("[IPSET ipfilter-net%d]\n%s\n%s\n", vm.nic, vm.Addresses[0], vm.Addresses[1]))
	p.writeConfig(t, vm, "")
}

func (p *proxmox) writeConfig(t *testing.T, vm *imitatedVM, moreLines string) {
	t.Helper()
	p.write(t, vm.configPath(vm.node), vm.config()+moreLines)
}

// undefine follows "qm destroy".
func (p *proxmox) undefine(t *testing.T, vm *imitatedVM) {
	t.Helper()
	p.write(t, vm.configPath(vm.node), "lock: destroyed\n")
	vm.node.awaitVM(t, fmt.Sprint("pve-", vm.number), "gone")
	p.change(t, `sed -i "s/::$1::/::::/" user.cfg; rm -f "$2" "$3"`, strconv.Itoa(vm.number), vm.firewallPath(), vm.configPath(vm.node))
}

func (p *proxmox) moveStopped(t *testing.T, vm *imitatedVM, to *node) {
	t.Helper()
	p.change(t, `mv "$1" "$2"`, vm.configPath(vm.node), vm.configPath(to))
	vm.node.Must(t, "touch", "/run/palisade/look")
	vm.node = to
}

func (p *proxmox) start(t *testing.T, vm *imitatedVM) {
	t.Helper()
	p.startQEMU(t, vm.node, vm)
	vm.powerOn(t, vm.tap(), "")
	p.plug(t, vm)
}

func (p *proxmox) stop(t *testing.T, vm *imitatedVM) {
	t.Helper()
	vm.powerOff(t)
	p.stopQEMU(t, vm.node, vm)
}

// migrate follows "qm migrate --online". Both nodes have a QEMU for long enough that their agents see it.
func (p *proxmox) migrate(t *testing.T, vm *imitatedVM, to *node) {
	t.Helper()
	p.beginMigration(t, vm, to)
	to.Must(t, "touch", "/run/palisade/look")
	vm.node.awaitVM(t, vm.ID, "migrating")
	p.finishMigration(t, vm, to)
}

func (p *proxmox) beginMigration(t *testing.T, vm *imitatedVM, to *node) {
	t.Helper()
	p.writeConfig(t, vm, "lock: migrate\n")
	p.startQEMU(t, to, vm)
}

// finishMigration moves the config only after the guest runs at the destination.
func (p *proxmox) finishMigration(t *testing.T, vm *imitatedVM, to *node) {
	t.Helper()
	from := vm.node
	vm.switchOver(t, to, vm.tap(), "")
	p.plug(t, vm)
	p.change(t, `mv "$1" "$2"`, vm.configPath(from), vm.configPath(to))
	p.stopQEMU(t, from, vm)
	p.writeConfig(t, vm, "")
}

// startQEMU opens the monitor's socket.
func (*proxmox) startQEMU(t *testing.T, n *node, vm *imitatedVM) {
	t.Helper()
	n.sh(t, "systemd-run -q --unit qemu-%d --socket-property ListenStream=/run/qemu-server/%[1]d.qmp true", vm.number)
}

func (p *proxmox) stopQEMU(t *testing.T, n *node, vm *imitatedVM) {
	t.Helper()
	n.sh(t, "systemctl stop qemu-%d.socket", vm.number)
	p.unplug(t, n, vm)
}

// plug connects a tap that exists, and replaces its qdiscs. The policer is left out if the kernel lacks it.
func (p *proxmox) plug(t *testing.T, vm *imitatedVM) {
	t.Helper()
	if vm.node == p.firewallOff {
		ip(t, vm.node.Netns, "link set %s master br0", vm.tap())
	} else {
		ip(t, vm.node.Netns, `link add fwbr%[1]di%[2]d up type bridge mcast_snooping 0
			link add fwln%[1]di%[2]d up master fwbr%[1]di%[2]d type veth peer name fwpr%[1]dp%[2]d
			link set fwpr%[1]dp%[2]d up master br0
			link set tap%[1]di%[2]d master fwbr%[1]di%[2]d`, vm.number, vm.nic)
	}
	vm.node.sh(t, `tc qdisc del dev %[1]s ingress || true
		tc qdisc del dev %[1]s root || true
		tc qdisc add dev %[1]s root handle 1: htb default 1
		tc class add dev %[1]s parent 1: classid 1:1 htb rate 1gbit burst 1m
		tc qdisc add dev %[1]s handle ffff: ingress || true
		tc filter add dev %[1]s parent ffff: prio 50 basic police rate 1gbit burst 1m mtu 64kb drop || true`, vm.tap())
}

func (p *proxmox) unplug(t *testing.T, n *node, vm *imitatedVM) {
	t.Helper()
	if n != p.firewallOff {
		ip(t, n.Netns, "link del fwln%[1]di%[2]d\nlink del fwbr%[1]di%[2]d", vm.number, vm.nic)
	}
}
