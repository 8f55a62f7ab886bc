package debian

import (
	"errors"
	"strings"
	"testing"
)

// pins checks that the packet counters outlast a restart of the agent, and not a downgrade to a package that knows no pins. The machine has
// no VM, so these are the counters of its uplink. deb is the installed package.
func (m *machine) pins(t *testing.T, deb string) {
	const list = "ls -i /run/palisade-pins | grep gress"
	m.must("ip", "route", "add", "default", "via", "10.99.2.2")
	defer m.must("ip", "route", "del", "default")
	restart := func() string {
		m.must("systemctl", "restart", "palisade.service")
		m.eventually("the agent has the uplink's links", func() error {
			links, err := m.Try("sh", "-c", "cat /proc/"+m.property("palisade.service", "MainPID")+"/fdinfo/*")
			return errors.Join(err, wants(links, "(ingress)"), wants(links, "(egress)"))
		})
		return m.must("sh", "-c", list)
	}
	if before, after := restart(), restart(); before != after {
		t.Errorf("the pins were\n%sand are\n%s", before, after)
	}
	m.must("sh", "-ec", `cd /root; dpkg-deb -R "$0" older; cd older; rm lib/systemd/system/palisade-pins.service
		sed -i 's/ palisade-pins.service//; /palisade-pins/d' lib/systemd/system/palisade.service
		dpkg-deb -Znone -b . ../older.deb; cd ..; dpkg -i older.deb; rm -r older older.deb`, deb)
	if mounts := m.must("cat", "/proc/mounts"); strings.Contains(mounts, "palisade-pins") {
		t.Errorf("the pins outlast a downgrade:\n%s", mounts)
	}
	m.must("dpkg", "-i", deb)
	m.eventually("the pins are back", func() error { _, err := m.Try("sh", "-c", list); return err })
}
