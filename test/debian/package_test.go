package debian

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/rig"
)

// pack builds the packages of a version in a directory, for Debian and for the other systems in more. It returns the path of the Debian
// package.
func pack(t *testing.T, dist, binary, version string, more ...string) string {
	t.Helper()
	script, err := filepath.Abs("../../deploy/debian/build.sh")
	if err != nil {
		t.Fatal(err)
	}
	online(t, "env", "BINARY="+binary, "VERSION="+version, "DIST="+dist, "COMPRESSION=none", "PACKAGERS="+
		strings.Join(append(more, "deb"), " "), script, "amd64")
	return filepath.Join(dist, "palisade_"+version+"_amd64.deb")
}

// pack builds the packages of a version, and returns the path of the Debian package in the machine.
func (m *machine) pack(binary, version string) string {
	m.t.Helper()
	deb := pack(m.t, filepath.Join(m.dir, "dist"), binary, version, "rpm")
	must(m.t, "cp", deb, filepath.Join(filepath.Dir(deb), rpmOf(version)), filepath.Join(m.Root, "var"))
	return "/var/" + filepath.Base(deb)
}

// configure fills in the config file of the package as an administrator does.
func (m *machine) configure() {
	m.t.Helper()
	path := filepath.Join(m.Root, "etc/palisade/palisade.toml")
	b, err := os.ReadFile(path)
	if err != nil {
		m.t.Fatal(err)
	}
	for pattern, line := range map[string]string{
		`(?m)^id = "".*$`:           `id = "n1"`,
		`(?m)^listen = "".*:7420"$`: `listen = "127.0.0.1:7420"`,
		`(?m)^listen = "".*:8440"$`: `listen = "10.99.1.1:8440"`,
		`(?m)^gossip = "".*$`:       `gossip = "127.0.0.1:7421"`,
		`(?m)^driver = "libvirt"$`:  `driver = "none"`,
		`(?m)^# \[health\]$`:        `[health]`,
		`(?m)^# services = .*$`:     `services = ["dbus"]`,
	} {
		re := regexp.MustCompile(pattern)
		if len(re.FindAll(b, -1)) != 1 {
			m.t.Fatalf("%q must match exactly one line of the config", pattern)
		}
		b = re.ReplaceAll(b, []byte(line))
	}
	if err := os.WriteFile(path, b, 0o640); err != nil { // this keeps the owner and the mode
		m.t.Fatal(err)
	}
}

// form makes a fleet of this one node.
func (m *machine) form() {
	m.t.Helper()
	if err := wants(m.must("palisade", "init"), page); err != nil {
		m.t.Errorf("the address of the page: %v", err)
	}
}

// page is the address of the machine's web page for other machines, as in docs/getting-started/install.md.
const page = "https://10.99.1.1:8440/"

// reachable opens the web page from another machine, and verifies it with the fleet's authority.
func (m *machine) reachable() {
	m.t.Helper()
	m.eventually("the page is reachable", func() error {
		out, err := command.Try("ip", "netns", "exec", guestNS, "curl", "-sS", "--max-time", "10", "--cacert",
			filepath.Join(m.Root, "var/lib/palisade/identity/ca.pem"), page)
		return errors.Join(err, wants(out, "<title>"))
	})
}

// TestSlowPackage installs, uses, upgrades and removes the package.
func TestSlowPackage(t *testing.T) {
	t.Parallel()
	testenv.Take(t, testenv.Fleet)
	built, err := rig.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(built.Dir) })
	m := newMachine(t)
	first, second := m.pack(built.Palisade, "1.2.3"), m.pack(built.Palisade, "1.2.4")
	m.start()

	output := m.must("dpkg", "-i", first)
	if !strings.Contains(output, "palisade init") {
		t.Errorf("the installation does not say how to go on:\n%s", output)
	}
	m.files()
	m.units()
	if s := m.property("palisade.service", "ActiveState"); s != "inactive" {
		t.Errorf("without a config, the agent is %s", s)
	}
	m.configure()
	m.form()
	m.must("systemctl", "start", "palisade.service")
	m.reachable()
	m.parsers() // first, so that the next check sees whether the agent has kept its own rights
	m.sandbox()
	m.backups()
	if got := strings.TrimSpace(m.must("stat", "-c", "%a %U:%G", "/run/palisade-kernel-log/read.sock")); got != "660 root:palisade" {
		m.t.Errorf("the socket of the kernel's log has %s", got)
	}
	m.openvz()
	m.incus()
	m.userspace()

	f := &flows{t: t, mesh: (&probe.Probe{Binary: built.Probe, Stderr: os.Stderr}).Mesh()}
	t.Cleanup(func() { _ = f.mesh.Close() }) // its processes were ended with the test's context
	victims := f.start("10.99.1.2", "10.99.2.2")
	m.passing(victims)
	m.eventually("a block", func() error {
		out, err := m.Try("palisade", "block", "add", "10.99.1.2", "--wait")
		if err != nil && strings.Contains(err.Error(), "too_many") {
			t.Fatal(err)
		}
		return errors.Join(err, wants(out, "in force on n1"))
	})
	since := time.Now()
	unblocked := f.start("10.99.1.3", "10.99.2.3")
	m.passing(unblocked)
	blocked := m.rules()

	t.Run("watchdog", func(t *testing.T) { m.watchdog(t, victims, since) })
	t.Run("stop", func(t *testing.T) {
		before, err := m.inForceSince("10.99.1.2")
		if err != nil {
			t.Fatal(err)
		}
		m.must("systemctl", "stop", "palisade.service")
		if m.rules() != blocked {
			t.Errorf("the rules changed:\n%s", m.rules())
		}
		m.must("systemctl", "start", "palisade.service")
		m.eventually("the block is in force since the same time", func() error {
			after, err := m.inForceSince("10.99.1.2")
			if err == nil && after != before {
				err = fmt.Errorf("it is in force since %s, and was since %s", after, before)
			}
			return err
		})
		silent(t, "stopped and started", victims, since)
	})
	t.Run("flushed by hand", func(t *testing.T) { blocked, since = m.flushed(t, victims) })
	t.Run("upgrade", func(t *testing.T) {
		pid := m.property("palisade.service", "MainPID")
		m.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n")
		m.must("chmod", "755", "/usr/sbin/policy-rc.d")
		output := m.must("dpkg", "-i", second)
		if current := m.property("palisade.service", "MainPID"); current != pid {
			t.Errorf("policy-rc.d forbids to restart services: the agent was process %s and is %s", pid, current)
		}
		m.must("chmod", "700", "/usr/bin/palisade") // the old agent must start its own build, not this one
		m.parsesReports()
		m.must("chmod", "755", "/usr/bin/palisade")
		m.must("rm", "/usr/sbin/policy-rc.d")
		output += m.must("dpkg", "-i", second)
		if strings.Contains(output, "conffile") || !strings.Contains(m.must("cat", "/etc/palisade/palisade.toml"), `id = "n1"`) {
			t.Errorf("the config of the admin is not kept:\n%s", output)
		}
		if current := m.property("palisade.service", "MainPID"); current == pid || current == "0" {
			t.Errorf("the agent was process %s and is %s: the new build does not run", pid, current)
		}
		if m.rules() != blocked {
			t.Errorf("the rules changed:\n%s", m.rules())
		}
		silent(t, "upgraded", victims, since)
	})
	t.Run("pins", func(t *testing.T) { m.pins(t, second) })
	lossless(t, "watchdog, stop and upgrade", unblocked)
	t.Run("boot", func(t *testing.T) { m.reboot(t, f, victims, since) })
	t.Run("autostart", func(t *testing.T) { m.autostart(t, f, victims, since) })
	t.Run("remove", func(t *testing.T) {
		unblocked := f.start("10.99.1.3", "10.99.2.3")
		m.passing(unblocked)
		blocked := m.rules()
		output := m.must("dpkg", "-r", "palisade")
		if !strings.Contains(output, "goes on enforcing") {
			t.Errorf("the removal does not say what stays:\n%s", output)
		}
		if _, err := m.Try("pgrep", "palisade"); err == nil {
			t.Error("the agent runs on")
		}
		m.must("test", "-e", "/etc/palisade/palisade.toml", "-a", "-d", "/var/lib/palisade/raft")
		if m.rules() != blocked {
			t.Errorf("removed: the rules changed:\n%s", m.rules())
		}
		// After a removal and another installation, the node enforces, also after the next boot.
		m.must("dpkg", "-i", second)
		for _, unit := range []string{"palisade.service", "palisade-boot.service"} {
			if state, err := m.Try("systemctl", "is-enabled", unit); err != nil {
				t.Errorf("installed again: %s is %s", unit, state)
			}
		}
		m.eventually("the agent runs again", func() error { _, err := m.Try("palisade", "status"); return err })
		if m.rules() != blocked {
			t.Errorf("installed again: the rules changed:\n%s", m.rules())
		}
		m.must("dpkg", "-r", "palisade")
		m.must("dpkg", "-P", "palisade")
		if out := m.must("sh", "-c", "find / -xdev -path /proc -prune -o -iname '*palisade*' -print | grep -v '^/var/palisade[_-]\\|/var/lib/dpkg\\|/var/log\\|/sys/' || true"); out != "" {
			t.Errorf("purged: these files are left:\n%s", out)
		}
		if m.rules() != blocked {
			t.Errorf("purged: the rules changed:\n%s", m.rules())
		}
		silent(t, "purged", victims, since)
		lossless(t, "removed and purged", unblocked)
	})
	t.Run("rpm", func(t *testing.T) { m.rpm(t, "1.2.3", "1.2.4") })
}

func wants(text, want string) error {
	if !strings.Contains(text, want) {
		return fmt.Errorf("%q does not say %q", text, want)
	}
	return nil
}

// files compares the installed files: mode, owner, group, path.
func (m *machine) files() {
	m.t.Helper()
	for path, want := range map[string]string{
		"/usr/bin/palisade":                                   "755 root:root",
		"/usr/bin/palisade-libvirt-hook":                      "755 root:root",
		"/lib/systemd/system/palisade.service":                "644 root:root",
		"/lib/systemd/system/palisade-boot.service":           "644 root:root",
		"/lib/systemd/system/palisade-wait.service":           "644 root:root",
		"/lib/systemd/system/palisade-pins.service":           "644 root:root",
		"/lib/systemd/system/palisade-incus.socket":           "644 root:root",
		"/lib/systemd/system/palisade-incus.service":          "644 root:root",
		"/lib/systemd/system/palisade-openvz.socket":          "644 root:root",
		"/lib/systemd/system/palisade-openvz@.service":        "644 root:root",
		"/lib/systemd/system/palisade-openvz-events.socket":   "644 root:root",
		"/lib/systemd/system/palisade-openvz-events@.service": "644 root:root",
		"/lib/systemd/system/palisade-kernel-log.socket":      "644 root:root",
		"/lib/systemd/system/palisade-kernel-log@.service":    "644 root:root",
		"/usr/lib/palisade/nft":                               "755 root:root",
		"/usr/lib/palisade/nftables-dropin.conf":              "644 root:root",
		"/lib/systemd/system-generators/palisade-nftables":    "755 root:root",
		"/usr/lib/sysusers.d/palisade.conf":                   "644 root:root",
		"/usr/lib/tmpfiles.d/palisade.conf":                   "644 root:root",
		"/etc/palisade":                                       "750 root:palisade",
		"/etc/palisade/palisade.toml":                         "640 root:palisade",
		"/etc/libvirt/hooks/qemu.d/palisade":                  "755 root:root",
		"/var/lib/palisade":                                   "700 palisade:palisade",
		"/usr/share/bash-completion/completions/palisade":     "644 root:root",
		"/usr/share/zsh/vendor-completions/_palisade":         "644 root:root",
		"/usr/share/fish/vendor_completions.d/palisade.fish":  "644 root:root",
		"/usr/share/doc/palisade/docs/README.md":              "644 root:root",
		"/usr/share/doc/palisade/docs/guides":                 "755 root:root",
		"/usr/share/doc/palisade/copyright":                   "644 root:root",
		"/usr/share/palisade/fail2ban/palisade.conf":          "644 root:root",
		"/usr/share/doc/palisade/sbom.cdx.json":               "644 root:root",
	} {
		if got := strings.TrimSpace(m.must("stat", "-c", "%a %U:%G", path)); got != want {
			m.t.Errorf("%s has %s, want %s", path, got, want)
		}
	}
	for _, unit := range []string{"palisade.service", "palisade-boot.service"} {
		if got := m.property(unit, "UnitFileState"); got != "enabled" {
			m.t.Errorf("%s is %s", unit, got)
		}
	}
	if out := m.must("dpkg-query", "-W", "-f", "${Conffiles}", "palisade"); strings.Count(out, "/") != 8 ||
		!strings.Contains(out, " /etc/palisade/palisade.toml ") || !strings.Contains(out, " /etc/libvirt/hooks/qemu.d/palisade ") {
		m.t.Errorf("the config files are %q", out)
	}
	if out := m.must("getent", "passwd", "palisade"); !strings.Contains(out, "nologin") {
		m.t.Errorf("the user is %q", out)
	}
	m.must("ls", "/usr/share/doc/palisade/docs/examples/palisade.rules.yml", "/usr/share/doc/palisade/docs/examples/palisade.json")
	licenses := m.must("cat", "/usr/share/doc/palisade/THIRD-PARTY-LICENSES")
	for _, want := range []string{"hashicorp/raft@", "Mozilla Public License, version 2.0", ": NOTICE\n", "svelte, in the web page"} {
		if !strings.Contains(licenses, want) {
			m.t.Errorf("the licences lack %q", want)
		}
	}
	page := must(m.t, "sh", "-c", "zcat "+filepath.Join(m.Root, "usr/share/man/man1/palisade.1.gz"))
	if err := wants(page, `.SS "block add"`); err != nil {
		m.t.Error(err)
	}
}

// units checks the units with systemd, and their exposure level: 0 is the best, and 10 a unit without any protection.
func (m *machine) units() {
	m.t.Helper()
	if out, err := m.Try("systemd-analyze", "verify", "--man=no", "palisade.service", "palisade-boot.service", waitUnit,
		"palisade-pins.service", "palisade-openvz.socket", "palisade-openvz-events.socket",
		"palisade-kernel-log.socket", "palisade-incus.socket"); err != nil || strings.Contains(out, "palisade") {
		m.t.Errorf("systemd-analyze verify: %s %v", out, err)
	}
	for unit, limit := range map[string]float64{"palisade.service": 2.3, "palisade-boot.service": 1.6} {
		out := m.must("systemd-analyze", "security", "--no-pager", unit)
		found := regexp.MustCompile(`Overall exposure level for \S+: ([0-9.]+)`).FindStringSubmatch(out)
		if found == nil {
			m.t.Fatalf("no exposure level:\n%s", out)
		}
		level, err := strconv.ParseFloat(found[1], 64)
		if err != nil || level > limit {
			m.t.Errorf("%s: exposure level %s, want at most %.1f:\n%s", unit, found[1], limit, out)
		}
		m.t.Logf("%s: exposure level %s", unit, found[1])
	}
}

// incus asks the relay that systemd starts. The machine may lack curl, so the request comes from outside, through the root of its init.
func (m *machine) incus() {
	m.t.Helper()
	m.must("systemctl", "start", "palisade-incus.socket")
	socket := fmt.Sprintf("/proc/%d/root/run/palisade-inventory/incus.sock", m.PID)
	m.eventually("the relay for Incus answers", func() error {
		out, err := command.Try("curl", "-sS", "--max-time", "10", "--noproxy", "*", "--unix-socket", socket, "http://localhost/1.0")
		return errors.Join(err, wants(out, "neither Incus nor LXD"))
	})
	m.must("systemctl", "stop", "palisade-incus.socket", "palisade-incus.service")
}

// inForceSince returns since when the node's kernel enforces the block of an address, according to its receipt.
func (m *machine) inForceSince(address string) (string, error) {
	blocks, err := m.Try("palisade", "-o", "json", "block", "ls", address)
	id := regexp.MustCompile(`"id": "([^"]+)"`).FindStringSubmatch(blocks)
	if err != nil || id == nil {
		return "", fmt.Errorf("no block on %s: %w\n%s", address, err, blocks)
	}
	receipts, err := m.Try("palisade", "-o", "json", "block", "receipts", id[1])
	at := regexp.MustCompile(`"at": "([^"]+)"`).FindStringSubmatch(receipts)
	if err != nil || at == nil {
		return "", fmt.Errorf("no receipt: %w\n%s", err, receipts)
	}
	return at[1], nil
}

// sandbox checks the rights of the agent that systemd started.
func (m *machine) sandbox() {
	m.t.Helper()
	status := m.agentStatus()
	const netAdminRawAndBPF = "0000008000003000"
	uid := strings.TrimSpace(m.must("id", "-u", "palisade"))
	for key, want := range map[string]string{"CapEff": netAdminRawAndBPF, "CapPrm": netAdminRawAndBPF, "CapBnd": netAdminRawAndBPF,
		"CapAmb":     netAdminRawAndBPF,
		"NoNewPrivs": "1", "Seccomp": "2", "Uid": strings.Join([]string{uid, uid, uid, uid}, "\t")} {
		if !strings.Contains(status, "\n"+key+":\t"+want+"\n") {
			m.t.Errorf("%s of the agent is not %s:\n%s", key, want, status)
		}
	}
	// This is the unit's setting, because the machine on which the tests run may not allow a process to lower its score.
	if got := m.property("palisade.service", "MemoryMax"); got != "4294967296" {
		m.t.Errorf("MemoryMax is %s", got)
	}
	if got := m.property("palisade.service", "OOMScoreAdjust"); got != "-900" {
		m.t.Errorf("OOMScoreAdjust is %s", got)
	}
	// The two threads that work on lists add 5 to their niceness, and the main thread can be one of them.
	threads := strings.Fields(m.must("ps", "-L", "-o", "ni=", "-p", m.property("palisade.service", "MainPID")))
	others := slices.DeleteFunc(slices.Clone(threads), func(n string) bool { return n == "-5" })
	if len(threads) <= 2 || !slices.Contains([]string{"", "0", "0 0"}, strings.Join(others, " ")) {
		m.t.Errorf("the agent's threads have the niceness %v", threads)
	}
	if got := strings.TrimSpace(m.must("stat", "-c", "%a %U", "/run/palisade/palisade.sock")); got != "600 palisade" {
		m.t.Errorf("the socket has %s", got)
	}
	if out, err := m.Try("setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "palisade", "status",
		"--retry-for", "0s"); err == nil {
		m.t.Errorf("anybody may ask the agent:\n%s", out)
	}
	if out := m.must("sh", "-c", "find /var/lib/palisade ! -user palisade"); out != "" {
		m.t.Errorf("the agent can't write these files:\n%s", out)
	}
	m.eventually("the canary proves that blocked packets are dropped", m.proven)
	m.eventually("the agent can measure all of the node", func() error {
		out, err := m.Try("palisade", "health", "n1", "-o", "json")
		return errors.Join(err, wants(out, `"unknown": []`), wants(out, `"cores": [`), wants(out, `"state": "active"`))
	})
	m.eventually("the status line", func() error { return wants(m.property("palisade.service", "StatusText"), "log index") })
	if out := m.must("journalctl", "-b", "--no-pager", "-u", "palisade"); strings.Contains(out, "operation not permitted") {
		m.t.Errorf("something was not permitted:\n%s", out)
	}
	m.must("palisade", "debug", "bundle", "--out", "/root/bundle.tar.gz")
	if err := wants(m.must("tar", "-xzOf", "/root/bundle.tar.gz", "palisade-debug/ruleset-blocks.txt"),
		"chain prerouting, filter, hook 0, priority -500"); err != nil {
		m.t.Errorf("the bundle: %v", err)
	}
	// The journal gets the priority of each line. The line itself has no time, because the journal adds its own.
	line := m.must("journalctl", "-b", "--no-pager", "-u", "palisade", "-o", "json", "-n", "1", "--grep", "agent runs")
	if err := errors.Join(wants(line, `"PRIORITY":"6"`), wants(line, `"MESSAGE":"level=INFO msg=`)); err != nil {
		m.t.Error(err)
	}
}

// flushed loads Debian's own firewall by hand, which flushes all rules. It returns the restored rules, and the time from which they are in
// force.
func (m *machine) flushed(t *testing.T, victims []*probe.Flow) (blocked string, since time.Time) {
	before := m.rules()
	m.must("nft", "-f", "/etc/nftables.conf")
	pauses, begin := rig.WatchPauses(t), time.Now()         // measure only from here: the command takes longer than the rules are missing
	m.eventually("the rules are back", func() (err error) { // the addresses are restored before the rules that use them
		rules := m.rules()
		for table := range strings.SplitSeq(before, "\n}\n") {
			err = errors.Join(err, wants(rules, table))
		}
		return err
	})
	since = time.Now()
	if err := wants(m.rules(), "table inet filter"); err != nil { // from /etc/nftables.conf
		t.Errorf("the firewall was not loaded: %v", err)
	}
	m.must("nft", "delete", "table", "inet", "filter")
	silent(t, "flushed", victims, since)
	last := begin
	for _, fl := range victims {
		received := report(t, fl).Received
		if at := time.Unix(0, received[len(received)-1].At); at.After(last) { // otherwise the last packet passed before the address was blocked
			last = at
		}
	}
	open := pauses.Ran(begin, last)
	t.Logf("the last packet passed %v after the flush, the rules were back after %v", open.Round(time.Millisecond),
		pauses.Ran(begin, since).Round(time.Millisecond))
	if open > time.Second { // the promise of one second, without the pauses of the machine
		t.Errorf("a packet passed %v after the flush", open)
	}
	return m.rules(), since
}

// watchdog suspends the agent's process, as if it hung. systemd must kill it and start it again.
func (m *machine) watchdog(t *testing.T, victims []*probe.Flow, since time.Time) {
	m.must("mkdir", "-p", "/etc/systemd/system/palisade.service.d")
	m.write("/etc/systemd/system/palisade.service.d/test.conf", "[Service]\nWatchdogSec=6\n")
	m.must("systemctl", "daemon-reload")
	m.must("systemctl", "restart", "palisade.service")
	restarts := m.property("palisade.service", "NRestarts")
	m.must("sleep", "8") // longer than the limit, which allows for short pauses of the machine
	if count := m.property("palisade.service", "NRestarts"); count != restarts {
		t.Errorf("an agent that is alive was started again: %s, then %s", restarts, count)
	}
	m.must("systemctl", "kill", "-s", "STOP", "--kill-whom=main", "palisade.service")
	m.eventually("the agent is started again", func() error {
		if count := m.property("palisade.service", "NRestarts"); count == restarts {
			return fmt.Errorf("restarts: %s", count)
		}
		if s := m.property("palisade.service", "ActiveState"); s != "active" {
			return errors.New(s)
		}
		return nil
	})
	silent(t, "hung and started again", victims, since)
	m.must("rm", "-r", "/etc/systemd/system/palisade.service.d")
	m.must("systemctl", "daemon-reload")
	m.must("systemctl", "restart", "palisade.service")
}

// reboot starts the machine with an empty kernel, first without the agent and then with it. Flows run all the time. The rules must be
// loaded before the network is up, because a packet could pass from then on.
func (m *machine) reboot(t *testing.T, f *flows, victims []*probe.Flow, since time.Time) {
	m.must("systemctl", "mask", "-q", "palisade.service")
	m.must("sync")
	m.PowerOff(t)
	m.start()
	if rules := m.rules(); !strings.Contains(rules, "10.99.1.2") {
		t.Errorf("the block is not in the kernel after the boot:\n%s", rules)
	}
	unblocked := f.start("10.99.1.3", "10.99.2.3")
	m.passing(unblocked)
	silent(t, "booted, no agent", victims, since)
	if s := m.property(waitUnit, "ActiveState"); s != "inactive" {
		t.Errorf("the agent is masked, but %s is %s", waitUnit, s)
	}
	if s := m.property("palisade-boot.service", "Result"); s != "success" {
		t.Errorf("palisade-boot: %s\n%s", s, m.must("journalctl", "-b", "--no-pager", "-u", "palisade-boot"))
	}
	at := func(unit, what string) uint64 {
		n, err := strconv.ParseUint(m.property(unit, what), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if done, network := at("palisade-boot.service", "ExecMainExitTimestampMonotonic"),
		at("test-network.service", "ExecMainStartTimestampMonotonic"); done == 0 || done > network {
		t.Errorf("the rules stood at %d us, the network began at %d us", done, network)
	}
	loaded := m.rules()
	m.must("systemctl", "unmask", "-q", "palisade.service")
	m.must("systemctl", "start", "palisade.service")
	m.eventually("the agent enforces", func() error {
		out, err := m.Try("palisade", "block", "ls")
		return errors.Join(err, wants(out, "10.99.1.2"))
	})
	if m.rules() != loaded {
		t.Errorf("the agent changed the loaded rules:\n%s\nbefore:\n%s", m.rules(), loaded)
	}
	if log := m.must("journalctl", "-b", "--no-pager", "-u", "palisade"); !strings.Contains(log, "intact=true") {
		t.Errorf("the agent did not adopt the loaded rules:\n%s", log)
	}
	silent(t, "booted", victims, since)
	lossless(t, "booted", unblocked)
}
