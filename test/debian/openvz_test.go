package debian

import (
	"errors"
	"strings"
)

// Replacements for the programs of OpenVZ, with the output that the agent reads. Like the real ones, they only run as root.
const (
	// versions of vzlist before 2020 also read configured_ip inside the containers' network namespaces.
	vzlist = `#!/bin/sh
[ "$(id -u) $*" = '0 -a -j -o ctid,name,configured_ip,status' ] || exit 1
inside=$(ip -n 101 -o address show dev lo scope global | awk '{sub("/.*", "", $4); print $4}')
printf '[\n  {\n    "ctid": "101",\n    "name": "web",\n    "configured_ip": ["%s"],\n    "status": "running"\n  }\n]\n' "$inside"
`
	// prlctl monitor prints changes until its input ends.
	prlctl = `#!/bin/sh
[ "$(id -u)" = 0 ] || exit 1
case "$*" in
"list -a -i -j") cat /var/vz/list.json ;;
monitor) tail -n 0 -f /var/vz/events & cat > /dev/null; kill $! ;;
*) exit 1 ;;
esac
`
	container = `[
	{
		"ID": "5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02",
		"EnvID": "5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02",
		"Name": "front",
		"Type": "CT",
		"State": "STATE",
		"Hardware": {
			"net0": {
				"dev": "veth42c3fb33",
				"enabled": true,
				"mac": "001C42C3FB33",
				"ips": "203.0.113.9/255.255.255.0 "
			}
		}
	}
]
`
)

// openvz checks that the agent learns of the containers, although only root may run the tools of OpenVZ and the agent is another user. The
// packaged units run the tools for it, in a sandbox.
func (m *machine) openvz() {
	m.t.Helper()
	program := func(path, text string) {
		m.write(path, text)
		m.must("chmod", "755", path)
	}
	program("/usr/sbin/vzlist", vzlist)
	m.must("sh", "-ec", "ip netns add 101; ip -n 101 link set lo up; ip -n 101 address add 192.0.2.101/32 dev lo")
	m.must("systemctl", "enable", "-q", "--now", "palisade-openvz.socket")
	if got := strings.TrimSpace(m.must("stat", "-c", "%a %U:%G", "/run/palisade-inventory/openvz.sock")); got != "660 root:palisade" {
		m.t.Errorf("the socket of the list has %s", got)
	}
	restore := m.inventory("openvz")
	m.eventually("the container of vzlist is known", func() error {
		out, err := m.Try("palisade", "vm", "show", "ct-101")
		return errors.Join(err, wants(out, "192.0.2.101"), wants(out, "running"))
	})

	// With prlctl, the agent reads neither vzlist nor config files, which are in directories of root.
	m.must("sh", "-ec", `ip netns del 101; rm /usr/sbin/vzlist
mkdir -p /etc/vz/conf /var/vz/private; chmod 700 /var/vz/private; touch /var/vz/private/ve.conf /var/vz/events
ln -s /var/vz/private/ve.conf /etc/vz/conf/5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02.conf`)
	m.write("/var/vz/list.json", strings.Replace(container, "STATE", "running", 1))
	program("/usr/bin/prlctl", prlctl)
	// With this interval, only prlctl monitor can tell the agent of a change before the test gives up.
	m.must("sed", "-i", `/^\[inventory.openvz\]$/a interval = "1h"`, "/etc/palisade/palisade.toml")
	m.must("grep", "-qx", `interval = "1h"`, "/etc/palisade/palisade.toml")
	m.must("systemctl", "restart", "palisade-openvz.socket", "palisade.service")
	known := func(words ...string) func() error {
		return func() error {
			out, err := m.Try("palisade", "vm", "show", "5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02")
			for _, w := range words {
				err = errors.Join(err, wants(out, w))
			}
			return err
		}
	}
	m.eventually("the container of prlctl is known", known("203.0.113.9", "veth42c3fb33", "running"))
	m.must("sleep", "3") // the agent reads the list a few times after each event, and then only once an hour
	m.write("/var/vz/list.json", strings.Replace(container, "STATE", "stopped", 1))
	m.must("sh", "-c", `printf '{\n\t"event_type": "VM_STATE_CHANGED",\n\t"vm_info": {\n' >> /var/vz/events`)
	m.eventually("the container has stopped", known("stopped"))

	restore()
	m.must("systemctl", "disable", "-q", "--now", "palisade-openvz.socket")
	if got := m.property("palisade-openvz-events.socket", "ActiveState"); got != "inactive" {
		m.t.Errorf("palisade-openvz.socket is disabled, but palisade-openvz-events.socket is %s", got)
	}
	m.must("rm", "-r", "/usr/bin/prlctl", "/etc/vz", "/var/vz")
}
