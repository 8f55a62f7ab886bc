package debian

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
)

const (
	localUnits   = "/etc/systemd/system/"
	agentDropIn  = localUnits + "palisade.service.d/test.conf"
	waitUnit     = "palisade-wait.service"
	expiredAlert = "before the agent was ready to block them"
)

// imitateLibvirt installs a libvirtd.service that brings the guest online when it starts. The agent's inventory can activate it through
// its socket, but never gets an answer.
func (m *machine) imitateLibvirt() (remove func()) {
	m.write(localUnits+"test-network.service.d/test.conf", `[Service]
ExecStart=
ExecStart=/bin/sh -ec 'for i in 1 2; do ip addr add 10.99.$i.1/24 dev eth$i; done'
`)
	m.write(localUnits+"libvirtd.socket", "[Socket]\nListenStream=/run/libvirt/libvirt-sock-ro\n[Install]\nWantedBy=sockets.target\n")
	m.write(localUnits+"libvirtd.service", `[Unit]
After=network.target
[Service]
ExecStartPre=/bin/sh -ec 'ip link set eth1 up; ip link set eth2 up'
ExecStart=/bin/sleep infinity
[Install]
WantedBy=multi-user.target
`)
	m.must("systemctl", "enable", "-q", "libvirtd.socket", "libvirtd.service")
	restore := m.inventory("libvirt")
	return func() {
		m.must("sh", "-ec", `cd "$0"; rm -rf test-network.service.d palisade.service.d palisade-wait.service.d`, localUnits)
		m.must("systemctl", "disable", "-q", "--now", "libvirtd.socket", "libvirtd.service")
		restore()
	}
}

// autostart boots the machine twice with a hypervisor: with an agent that can't start, and with one that is late.
func (m *machine) autostart(t *testing.T, f *flows, victims []*probe.Flow, since time.Time) {
	defer m.imitateLibvirt()()
	unblocked := f.start("10.99.1.3", "10.99.2.3")
	m.bootWithBrokenAgent(t, unblocked)
	silent(t, "booted with a broken agent", victims, since)

	m.write(agentDropIn, "[Service]\nExecStartPre=/bin/sleep 1\n")
	m.PowerOff(t)
	must(t, "rm", "-r", m.Root+"/var/lib/palisade/boot") // now only the agent can block the guest
	m.start()
	m.passing(unblocked)
	silent(t, "booted with a late agent", victims, since)
	m.waitLogged(t, "the agent is ready")
}

// bootWithBrokenAgent checks that the guest starts when the wait expires, that nothing waits again, and that the agent reports it later.
func (m *machine) bootWithBrokenAgent(t *testing.T, unblocked []*probe.Flow) {
	const waitDropIn = localUnits + waitUnit + ".d/test.conf"
	m.write(agentDropIn, "[Service]\nExecStartPre=/usr/bin/test -e /run/repaired\n")
	m.write(waitDropIn, "[Service]\nEnvironment=PALISADE_BOOT_WAIT=500ms\n")
	m.PowerOff(t)
	m.start()
	m.passing(unblocked)
	m.waitLogged(t, "after 500ms, the agent is not ready")

	invocation := m.property(waitUnit, "InvocationID")
	m.must("systemctl", "restart", "libvirtd.service")
	m.must("touch", "/run/repaired")
	m.eventually("status reports the expired wait", func() error {
		out, _ := m.Try("palisade", "status") // problems can make it fail
		return wants(out, expiredAlert)
	})
	if m.property(waitUnit, "InvocationID") != invocation {
		t.Error("a restart of the hypervisor or the agent began another wait")
	}

	// The unit also starts outside a boot when a package upgrade brings it.
	m.must("systemctl", "restart", waitUnit)
	m.waitLogged(t, "not booting")
	m.must("test", "!", "-e", "/run/palisade-wait/expired")
	m.must("rm", waitDropIn)
}

// waitLogged waits until palisade-wait.service has logged a text in its latest run.
func (m *machine) waitLogged(t *testing.T, text string) {
	t.Helper()
	since := m.property(waitUnit, "ExecMainStartTimestamp")
	m.eventually("the log of "+waitUnit, func() error {
		return wants(m.must("journalctl", "-b", "--no-pager", "--since", since, "-t", "palisade"), text)
	})
}
