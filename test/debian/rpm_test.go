package debian

import (
	"errors"
	"strings"
	"testing"
)

// rpmArch maps architectures to their names in RPM.
var rpmArch = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// rpmOf returns the file name of a version's RPM for this machine.
func rpmOf(version string) string { return "palisade-" + version + "-1.x86_64.rpm" }

// rpm installs, upgrades and removes the package for RHEL 9. Debian's rpm runs the scripts as RHEL does, and both have the same version of
// systemd. This tests neither SELinux nor whether RHEL has the required packages.
func (m *machine) rpm(t *testing.T, first, second string) {
	if got := m.must("rpm", "-qp", "--requires", "/var/"+rpmOf(first)); got != "systemd >= 239\n" {
		t.Errorf("it requires %q", got)
	}
	m.must("rpm", "-i", "--nodeps", "/var/"+rpmOf(first)) // Debian's rpm has no database of installed packages
	for path, want := range map[string]string{
		"/usr/lib/systemd/system/palisade.service": "644 root:root",
		"/etc/palisade":               "750 root:palisade",
		"/etc/palisade/palisade.toml": "640 root:palisade",
		"/var/lib/palisade":           "700 palisade:palisade",
	} {
		if got := strings.TrimSpace(m.must("stat", "-c", "%a %U:%G", path)); got != want {
			t.Errorf("%s has %s, want %s", path, got, want)
		}
	}
	for _, unit := range []string{"palisade.service", "palisade-boot.service"} {
		if got := m.property(unit, "UnitFileState") + " " + m.property(unit, "ActiveState"); got != "enabled inactive" {
			t.Errorf("installed: %s is %s", unit, got)
		}
	}
	m.configure()
	m.form()
	m.must("systemctl", "start", "palisade.service")
	m.eventually("the agent enforces", func() error { _, err := m.Try("palisade", "block", "add", "10.99.1.2", "--wait"); return err })
	blocked := m.rules()

	pid := m.property("palisade.service", "MainPID")
	m.must("rpm", "-U", "--nodeps", "/var/"+rpmOf(second))
	if current := m.property("palisade.service", "MainPID"); current == pid || current == "0" {
		t.Errorf("upgraded: the agent was process %s and is %s", pid, current)
	}
	m.eventually("the agent runs with its config", func() error {
		out, err := m.Try("palisade", "block", "ls")
		return errors.Join(err, wants(out, "10.99.1.2"))
	})
	if got := m.property("palisade.service", "UnitFileState"); got != "enabled" {
		t.Errorf("upgraded: the agent is %s", got)
	}

	m.must("rpm", "-e", "palisade")
	if _, err := m.Try("pgrep", "palisade"); err == nil {
		t.Error("removed: the agent runs on")
	}
	m.must("test", "-e", "/etc/palisade/palisade.toml.rpmsave", "-a", "-d", "/var/lib/palisade/raft")
	if m.rules() != blocked {
		t.Errorf("upgraded and removed: the rules changed:\n%s\nbefore:\n%s", m.rules(), blocked)
	}
}
