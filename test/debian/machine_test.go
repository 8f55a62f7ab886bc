// Package debian tests the Debian package on a Debian machine with systemd, which runs in a container. The package is installed, started,
// upgraded, started again with an empty kernel, and purged, while packets are counted on both sides of the machine.
package debian

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
	"github.com/palisade/palisade/test/internal/nspawn"
	"github.com/palisade/palisade/test/rig"
)

const (
	wireNS    = "wire"
	machineNS = "machine"
	guestNS   = "guest"
	outsideNS = "outside"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}

// machine is a Debian machine that routes between a guest and the outside. Its disk survives a reboot, and the rules in its kernel do not.
type machine struct {
	*nspawn.Machine
	t   *testing.T
	dir string // for the test's own files
}

func must(t *testing.T, argv ...string) string {
	t.Helper()
	return command.Must(t, argv...)
}

// online is must for a program that downloads modules or packages.
func online(t *testing.T, argv ...string) string {
	t.Helper()
	return must(t, testenv.Online(argv...)...)
}

// newDisk creates a machine without a network, which does not run yet.
func newDisk(t *testing.T) *machine {
	t.Helper()
	return newDiskOf(t, "bookworm")
}

func newDiskOf(t *testing.T, release string) *machine {
	t.Helper()
	system := debroot.Get(t, release, "systemd", "systemd-sysv", "dbus", "iproute2", "nftables", "procps", "man-db", "rpm", "python3")
	return &machine{Machine: nspawn.New(t, system), t: t, dir: t.TempDir()}
}

// newMachine creates the disk and the network of the machine, which does not run yet.
func newMachine(t *testing.T) *machine {
	t.Helper()
	return newMachineOf(t, "bookworm")
}

func newMachineOf(t *testing.T, release string) *machine {
	t.Helper()
	t.Cleanup(func() {
		for _, ns := range []string{machineNS, guestNS, outsideNS, wireNS} {
			_, _ = command.Try("ip", "netns", "del", ns)
		}
	})
	m := newDiskOf(t, release)
	m.wires()
	m.write("/etc/systemd/system/test-network.service", `[Unit]
DefaultDependencies=no
After=network-pre.target
Wants=network-pre.target
Before=network.target network-online.target
Wants=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -ec 'for i in 1 2; do ip addr add 10.99.$i.1/24 dev eth$i; ip link set eth$i up; done'
[Install]
WantedBy=multi-user.target
`)
	must(t, "systemctl", "--root", m.Root, "enable", "-q", "test-network.service")
	return m
}

// wires makes the guest and the outside. Each has a bridge with its end of the link to the machine.
func (m *machine) wires() {
	m.t.Helper()
	for _, ns := range []string{wireNS, guestNS, outsideNS} {
		_, _ = command.Try("ip", "netns", "del", ns)
		must(m.t, "ip", "netns", "add", ns)
	}
	for i, ns := range []string{guestNS, outsideNS} {
		net := fmt.Sprintf("10.99.%d", i+1)
		for _, line := range []string{
			fmt.Sprintf("ip -n %s link add sw%d type bridge", wireNS, i+1),
			fmt.Sprintf("ip -n %s link set sw%d up", wireNS, i+1),
			fmt.Sprintf("ip -n %s link add w%d type veth peer name eth0 netns %s", wireNS, i+1, ns),
			fmt.Sprintf("ip -n %s link set w%d master sw%d up", wireNS, i+1, i+1),
			fmt.Sprintf("ip -n %s addr add %s.2/24 dev eth0", ns, net),
			fmt.Sprintf("ip -n %s addr add %s.3/24 dev eth0", ns, net),
			fmt.Sprintf("ip -n %s link set lo up", ns),
			fmt.Sprintf("ip -n %s link set eth0 up", ns),
			fmt.Sprintf("ip -n %s route add default via %s.1", ns, net),
		} {
			must(m.t, strings.Fields(line)...)
		}
	}
}

// start switches the machine on, with a new network namespace. Its links are down until it brings them up.
func (m *machine) start() {
	m.t.Helper()
	// Delete the links first, as if the machine lost its power. When the kernel deletes a namespace, it removes the rules before the
	// interfaces, and a packet could pass in between.
	for i := 1; i <= 2; i++ {
		_, _ = command.Try(strings.Fields(fmt.Sprintf("ip -n %s link del m%d", wireNS, i))...)
	}
	_, _ = command.Try("ip", "netns", "del", machineNS)
	must(m.t, "ip", "netns", "add", machineNS)
	must(m.t, "ip", "netns", "exec", machineNS, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	for i := 1; i <= 2; i++ {
		must(m.t, strings.Fields(fmt.Sprintf("ip -n %s link add m%d type veth peer name eth%d address 02:00:00:00:00:0%d netns %s", wireNS,
			i, i, i, machineNS))...)
		must(m.t, strings.Fields(fmt.Sprintf("ip -n %s link set m%d master sw%d up", wireNS, i, i))...)
	}
	m.Boot(m.t, nspawn.Options{Netns: machineNS})
}

func (m *machine) must(argv ...string) string {
	m.t.Helper()
	return m.Must(m.t, argv...)
}

func (m *machine) write(path, content string) {
	m.t.Helper()
	m.Write(m.t, path, content)
}

// rules returns the kernel's rules, without counters and the log index.
func (m *machine) rules() string {
	m.t.Helper()
	out := must(m.t, "ip", "netns", "exec", machineNS, "nft", "-s", "list", "ruleset")
	return ofCanaryTap.ReplaceAllString(rig.Without(rig.Comparable(out), rig.Changing()...), "")
}

// ofCanaryTap matches the element for the tap of the agent's canary. The rules that are loaded at boot have no taps.
var ofCanaryTap = regexp.MustCompile(`\t+elements = \{ "palcan.*\n`)

func (m *machine) eventually(what string, ok func() error) {
	m.t.Helper()
	wait.Poll{Pause: 50 * time.Millisecond}.Succeeds(m.t, what, ok)
}

// property returns a property of a unit.
func (m *machine) property(unit, name string) string {
	m.t.Helper()
	return strings.TrimSpace(m.must("systemctl", "show", "-P", name, unit))
}
