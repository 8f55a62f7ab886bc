package platforms

import (
	"net/netip"
	"strings"
	"testing"
)

const (
	proxmoxGuide Guide = "proxmox.md"
	incusGuide   Guide = "incus.md"
	libvirtGuide Guide = "libvirt.md"

	guideOwner   = "42"
	guideAddress = "203.0.113.7"
)

// The rigs pick shell blocks by position, and some run only before a release. This test notices at once if a guide gains or loses a block.
func TestGuidesHaveTheStepsThatTheRigsRun(t *testing.T) {
	for guide, sections := range map[Guide]map[string]int{
		InstallGuide:   {FleetSection: 3, lookupSection: 2, blockSection: 4},
		proxmoxGuide:   {OwnersSection: 2, AddressesSection: 1},
		incusGuide:     {OwnersSection: 1, AddressesSection: 1},
		libvirtGuide:   {OwnersSection: 1, AddressesSection: 1},
		"openstack.md": {OwnersSection: 1, AddressesSection: 3},
	} {
		for heading, want := range sections {
			if got := len(guide.Scripts(t, heading)); got != want {
				t.Errorf("%s has %d shell blocks below %q, but the rigs expect %d", guide, got, heading, want)
			}
		}
	}
}

// follow runs a guide whose commands all run on one node, from the section on owners on.
func (w Walkthrough) follow(t *testing.T, p Platform) {
	t.Helper()
	for _, script := range w.Guide.Scripts(t, OwnersSection, w.Replacements...) {
		w.Shell(t, script)
	}
	w.Shell(t, w.Guide.Scripts(t, AddressesSection, w.Replacements...)[0])
	w.Finish(t, p)
}

func (n *node) shell(t *testing.T, script string) {
	t.Helper()
	t.Logf("%s\n%s", script, n.Must(t, "sh", "-ec", script))
}

// pveum imitates two commands for pools, which user.cfg stores as pool:NAME:COMMENT:GUESTS:STORAGES:.
const pveum = `#!/bin/sh
case "$1 $2 $4" in
"pool add ") echo "pool:$3::::" >> /etc/pve/user.cfg ;;
"pool modify --vms") sed -i "s|^pool:$3:::|pool:$3::$5:|" /etc/pve/user.cfg ;;
*) exit 255 ;;
esac
`

func TestSlowProxmoxGuide(t *testing.T) {
	s, cluster := newSite(t), newProxmox(t)
	n := cluster.addNode(t, s)
	n.Write(t, "/usr/sbin/pveum", pveum)
	n.Must(t, "chmod", "755", "/usr/sbin/pveum")
	target := s.newVM(t, &imitatedVM{number: 100, name: "web", host: 21, role: Target, node: n})
	bystander := s.newVM(t, &imitatedVM{number: 101, name: "bystander", host: 22, role: Bystander, node: n})
	for _, vm := range []*imitatedVM{target, bystander} {
		cluster.writeConfig(t, vm, "") // without an IP set, so that the address comes from the guide
		cluster.start(t, vm)
	}
	w := Walkthrough{Guide: proxmoxGuide, Owner: guideOwner, Replacements: []string{guideAddress, target.Addresses[0].String()}}
	w.Shell = func(t *testing.T, script string) {
		n.awaitVM(t, target.ID, "running") // the guide restarts the agent
		n.shell(t, script)
	}
	w.follow(t, Platform{API: s.formFleet(t), Outside: s.Outside, Target: &target.Guest, Bystander: &bystander.Guest})
}

func TestReleaseIncusGuide(t *testing.T) {
	s := newSite(t)
	s.Addresses = s.Addresses[:1]
	n := s.addIncus(t)
	ip(t, s.Netns, "route add 203.0.113.0/24 via %s", n.address())
	boot := strings.ReplaceAll(publicNIC(7, "").script, "\n", "; ") + s.Beacon(Target)
	n.Must(t, "incus", "profile", "set", "default", "environment.BOOT="+boot)
	n.sh(t, "incus network create public ipv4.address=203.0.113.1/26 ipv6.address=none")
	bystander := n.launch(t, "bystander", Bystander, publicNIC(22, ""))
	n.sh(t, "incus profile device add default eth0 nic name=eth0 network=public")
	target := &Guest{ID: "web", Addresses: []netip.Addr{netip.MustParseAddr(guideAddress)}, Run: func(line string) (string, error) {
		return n.Try("incus", "exec", "web", "--project", guideOwner, "--", "sh", "-c", line)
	}}
	w := Walkthrough{Guide: incusGuide, Owner: guideOwner, Shell: n.shell, Replacements: []string{"images:debian/13", "busybox"}}
	w.follow(t, Platform{API: s.formFleet(t), Outside: s.Outside, Target: target, Bystander: &bystander.Guest})
}

// followGuide follows libvirt's guide with this domain. Then it restores the declared addresses, which could hide a gap in later tests.
func (d *domain) followGuide(t *testing.T, p Platform) {
	t.Helper()
	before, err := p.API.VM(t.Context(), d.ID)
	must(t, err)
	host, err := d.rig.Node("node-1")
	must(t, err)
	replacements := []string{"web", before.Name, guideAddress, d.Addresses[0].String()}
	w := Walkthrough{Guide: libvirtGuide, Owner: guideOwner, Replacements: replacements}
	w.Shell = func(t *testing.T, script string) {
		out, err := d.rig.Exec(t.Context(), host.Name, "env", "PALISADE_SOCKET="+host.Socket, "LIBVIRT_DEFAULT_URI=qemu:///system",
			"sh", "-ec", `palisade() { "$0" "$@"; }; `+script, binaries(t).Palisade)
		must(t, err)
		t.Logf("%s\n%s", script, out)
	}
	w.follow(t, p)
	flags := " --no-addresses"
	if len(before.Declared) > 0 {
		flags = " --address " + strings.Join(before.Declared, " --address ")
	}
	w.Shell(t, "palisade vm set "+d.ID+flags)
}
