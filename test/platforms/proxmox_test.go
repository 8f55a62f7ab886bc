package platforms

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
)

func TestSlowImitatedProxmox(t *testing.T) {
	s, cluster := newSite(t), newProxmox(t)
	cluster.addNode(t, s)
	cluster.addNode(t, s)
	runImitation(t, s, cluster)
}

// proxmox imitates a cluster of Proxmox VE: the files of /etc/pve with their modes, QEMU's sockets, and the bridges of NICs with
// firewall=1. A standalone node is a cluster of its own.
type proxmox struct {
	shared map[string]string // the directories that all nodes see
	ca     string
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
	return &proxmox{
		shared: map[string]string{"/etc/pve/nodes": t.TempDir(), "/etc/pve/firewall": t.TempDir()},
		ca:     string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca})),
	}
}

func (p *proxmox) addNode(t *testing.T, s *site) *node {
	t.Helper()
	n := s.addNode(t, func(n *node) { n.Binds = p.shared })
	n.sh(t, `touch /usr/bin/pvesh; cd /etc/pve; chmod 755 nodes firewall
		mkdir -p nodes/%s/qemu-server nodes/%[1]s/lxc; ln -s nodes/%[1]s local`, n.name)
	p.write(t, n, ".vmlist", "{}\n")
	p.write(t, n, "pve-root-ca.pem", p.ca)
	return n
}

// write replaces a file below /etc/pve, which only root and the group www-data may read.
func (*proxmox) write(t *testing.T, n *node, path, content string) {
	t.Helper()
	n.Must(t, "sh", "-ec", `umask 027; printf %s "$1" > "$0.tmp"; chgrp www-data "$0.tmp"; mv "$0.tmp" "$0"`, "/etc/pve/"+path, content)
}

func (p *proxmox) define(t *testing.T, vm *imitatedVM) {
	t.Helper()
	ipset := fmt.Sprintf("[IPSET ipfilter-net0]\n%s\n%s\n", vm.Addresses[0], vm.Addresses[1])
	p.write(t, vm.node, fmt.Sprintf("firewall/%d.fw", vm.number), ipset)
	p.writeConfig(t, vm, "")
}

func (p *proxmox) writeConfig(t *testing.T, vm *imitatedVM, moreLines string) {
	t.Helper()
	config := fmt.Sprintf("name: %s\nnet0: virtio=%s,bridge=br0,firewall=1\nsmbios1: uuid=7c0e4b52-91d3-4a6f-8b27-%012d\n",
		vm.name, strings.ToUpper(vm.mac()), vm.host)
	p.write(t, vm.node, fmt.Sprintf("local/qemu-server/%d.conf", vm.number), config+moreLines)
}

func (*proxmox) undefine(t *testing.T, vm *imitatedVM) {
	t.Helper()
	vm.node.sh(t, "rm /etc/pve/local/qemu-server/%d.conf /etc/pve/firewall/%[1]d.fw", vm.number)
}

func (p *proxmox) start(t *testing.T, vm *imitatedVM) {
	t.Helper()
	tap, bridge := p.startQEMU(t, vm.node, vm.number)
	vm.powerOn(t, tap, bridge)
}

func (p *proxmox) stop(t *testing.T, vm *imitatedVM) {
	t.Helper()
	vm.powerOff(t)
	p.stopQEMU(t, vm.node, vm.number)
}

// migrate follows "qm migrate --online": the config stays with the source until the guest runs at the destination.
func (p *proxmox) migrate(t *testing.T, vm *imitatedVM, to *node) {
	t.Helper()
	from := vm.node
	p.writeConfig(t, vm, "lock: migrate\n")
	tap, bridge := p.startQEMU(t, to, vm.number)
	vm.switchOver(t, to, tap, bridge)
	from.sh(t, "mv /etc/pve/local/qemu-server/%d.conf /etc/pve/nodes/%s/qemu-server", vm.number, to.name)
	p.stopQEMU(t, from, vm.number)
	p.writeConfig(t, vm, "")
}

// startQEMU opens the monitor's socket, and creates the firewall bridge for the tap.
func (*proxmox) startQEMU(t *testing.T, n *node, number int) (tap, bridge string) {
	t.Helper()
	n.sh(t, "systemd-run -q --unit qemu-%d --socket-property ListenStream=/run/qemu-server/%[1]d.qmp true", number)
	ip(t, n.Netns, `link add fwbr%di0 up type bridge mcast_snooping 0
		link add fwln%[1]di0 up master fwbr%[1]di0 type veth peer name fwpr%[1]dp0
		link set fwpr%[1]dp0 up master br0`, number)
	return fmt.Sprintf("tap%di0", number), fmt.Sprintf("fwbr%di0", number)
}

func (*proxmox) stopQEMU(t *testing.T, n *node, number int) {
	t.Helper()
	n.sh(t, "systemctl stop qemu-%d.socket; ip link del fwln%[1]di0; ip link del fwbr%[1]di0", number)
}
