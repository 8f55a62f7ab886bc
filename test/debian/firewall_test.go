package debian

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

const (
	adminsTable = "table inet filter {\n\tchain input { type filter hook input priority 0; tcp dport 23 drop; }\n}\n"
	debiansFile = "#!/usr/sbin/nft -f\n\nflush ruleset\n\n" + adminsTable
)

// firewall is a machine with a blocked guest, on which the admin uses nftables.service.
type firewall struct {
	*machine
	flows   *flows
	victims []*probe.Flow
	since   time.Time // no packet of the victims may have passed after it
}

// TestSlowTheFirewallOpensNoBlock reloads and restarts nftables.service while blocked packets flow.
func TestSlowTheFirewallOpensNoBlock(t *testing.T) {
	testenv.Take(t, testenv.Fleet)
	built, err := rig.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(built.Dir) })
	dist := t.TempDir()
	last, current := packLastRelease(t, dist), pack(t, dist, built.Palisade, "1.2.3")
	for _, release := range []string{"bookworm", "trixie"} {
		t.Run(release, func(t *testing.T) {
			mesh := (&probe.Probe{Binary: built.Probe, Stderr: os.Stderr}).Mesh()
			w := &firewall{machine: newMachineOf(t, release), flows: &flows{t: t, mesh: mesh}}
			t.Cleanup(func() { _ = w.flows.mesh.Close() })
			must(t, "cp", last, filepath.Join(w.Root, "var/last.deb"))
			must(t, "cp", current, filepath.Join(w.Root, "var/current.deb"))
			w.begin()
			unblocked := w.flows.start("10.99.1.3", "10.99.2.3")
			w.passing(unblocked)
			w.install("/var/current.deb")
			w.cycleWithEachAgent()
			w.adminsFiles()
			w.withoutPalisade()
			lossless(t, "beside the firewall", unblocked)
			w.startsWithoutAgent()
			w.oldCopy()
			w.million()
			w.boots()
			w.install("/var/last.deb")
			w.install("/var/current.deb")
			w.must("dpkg", "-r", "palisade")
			silent(t, "removed", w.victims, w.since)
			w.loads("removed", "systemctl restart nftables")
			w.passing(w.victims)
		})
	}
}

// packLastRelease builds the Debian package of the last release with that release's own scripts.
func packLastRelease(t *testing.T, dist string) string {
	t.Helper()
	binary := os.Getenv("PALISADE_PREVIOUS")
	if binary == "" {
		t.Fatal("PALISADE_PREVIOUS must name the program of the last release; make test-long sets it")
	}
	source := strings.TrimSpace(must(t, "sh", "-c", `../source-of.sh "$(cat ../previous)"`))
	online(t, "env", "BINARY="+binary, "VERSION=1.2.2", "DIST="+dist, "COMPRESSION=none", "PACKAGERS=deb",
		source+"/deploy/debian/build.sh", "amd64")
	return filepath.Join(dist, "palisade_1.2.2_amd64.deb")
}

// begin installs the last release, and blocks the guest.
func (w *firewall) begin() {
	w.t.Helper()
	w.write("/etc/nftables.conf", debiansFile)
	must(w.t, "systemctl", "--root", w.Root, "enable", "-q", "nftables.service")
	w.start()
	w.must("dpkg", "-i", "/var/last.deb")
	w.configure()
	w.form()
	w.victims = w.flows.start("10.99.1.2", "10.99.2.2")
	w.passing(w.victims)
	w.palisade("block", "add", "10.99.1.2", "--wait")
	w.since = time.Now()
}

// palisade runs a command once the agent is ready for it.
func (w *firewall) palisade(args ...string) {
	w.t.Helper()
	w.must("systemctl", "start", "palisade.service")
	w.eventually("palisade "+strings.Join(args, " "), func() error {
		_, err := w.Try(append([]string{"palisade"}, args...)...)
		return err
	})
}

func (w *firewall) install(deb string) {
	w.t.Helper()
	w.must("dpkg", "--force-confold", "-i", deb)
	silent(w.t, "installed "+deb, w.victims, w.since)
	if deb == "/var/last.deb" { // it does not spare its tables
		w.loads("downgraded", "systemctl reload nftables")
		w.closesAgain("downgraded")
	}
}

// loads runs a script that must replace the admin's firewall by that of the file.
func (w *firewall) loads(what, script string) {
	w.t.Helper()
	w.must("nft", "add table ip stale; add table inet filter; add chain inet filter stale")
	w.must("sh", "-ec", "systemctl reset-failed nftables; "+script)
	if rules := w.must("nft", "list table inet filter"); strings.Count(rules, "dport 23") != 1 || strings.Contains(rules, "stale") {
		w.t.Errorf("%s: the admin's firewall is:\n%s", what, rules)
	}
	if _, err := w.Try("nft", "list table ip stale"); err == nil {
		w.t.Errorf("%s: the flush has left another table", what)
	}
}

// cycle reloads and restarts the firewall ten times each.
func (w *firewall) cycle(what, before string) {
	w.t.Helper()
	for _, verb := range []string{"reload", "restart"} {
		begin := time.Now()
		w.loads(what, fmt.Sprintf("for i in $(seq 10); do %s; systemctl reset-failed nftables; systemctl %s nftables; done", before, verb))
		w.t.Logf("%s: a %s takes %v", what, verb, (time.Since(begin) / 10).Round(time.Millisecond))
		silent(w.t, what+", ten times "+verb, w.victims, w.since)
	}
}

func (w *firewall) cycleWithEachAgent() {
	w.t.Helper()
	w.palisade("status")
	w.cycle("agent running", ":")
	w.cycle("agent killed", "pkill -KILL -f '^/usr/bin/palisade agent' || :")
	w.must("systemctl", "stop", "palisade.service")
	w.cycle("agent stopped", ":")
}

// closesAgain waits until the victims are blocked after a flush.
func (w *firewall) closesAgain(what string) {
	w.t.Helper()
	w.eventually(what+": the rules are back", func() error {
		out, err := w.Try("nft", "list set inet palisade enforced")
		return errors.Join(err, wants(out, "elements"))
	})
	w.eventually(what+": the guest is blocked", func() error {
		if w.property("palisade-boot.service", "ActiveState") == "reloading" {
			return errors.New("the saved rules are loading")
		}
		return nil
	})
	w.since = time.Now()
	silent(w.t, what, w.victims, w.since)
}

// adminsFiles tries other files and units than Debian's, while the agent is stopped.
func (w *firewall) adminsFiles() {
	w.t.Helper()
	const reload, override = "systemctl reload nftables", "/etc/systemd/system/nftables.service.d/override.conf"
	w.write("/etc/nftables.d/all.nft", debiansFile)
	w.write("/etc/nftables.conf", "include \"nftables.d/all.nft\"\n")
	w.loads("a flush in an included file", reload)
	w.write("/etc/nftables.d/all.nft", adminsTable)
	w.write("/etc/nftables.conf", "flush ruleset\ninclude \"nftables.d/all.nft\"\n")
	w.loads("a relative include", reload)

	w.write("/etc/nftables.conf", adminsTable)
	w.write(override, "[Service]\nExecReload=\nExecReload=/sbin/nft 'flush ruleset; include \"/etc/nftables.conf\";'\n")
	w.loads("the admin's own command", "systemctl daemon-reload; "+reload)

	w.write("/etc/nftables.conf", "flush ruleset\nnonsense\n")
	if _, err := w.Try("systemctl", "reload", "nftables"); err == nil {
		w.t.Error("a file with a mistake loads")
	}
	w.eventually("nft names the mistake", func() error {
		return wants(w.must("journalctl", "-q", "-o", "cat", "-u", "nftables"), "/etc/nftables.conf:2:9-9: Error: syntax error")
	})
	w.must("nft", "list chain inet filter input")
	silent(w.t, "the admin's files", w.victims, w.since)

	w.write("/etc/nftables.conf", debiansFile)
	w.write(override, "[Service]\nNoExecPaths=/\nExecPaths=/usr/sbin/nft /usr/lib /usr/lib64\n")
	w.loads("a unit that can run only nft", "systemctl daemon-reload; "+reload)
	w.closesAgain("a unit that can run only nft")
	w.must("sh", "-ec", "rm "+override+"; systemctl daemon-reload")

	w.write("/etc/nftables.conf", "table ip early {\n}\n"+debiansFile)
	for _, verb := range []string{"reload", "restart"} {
		w.loads("a late flush", "systemctl "+verb+" nftables")
		w.closesAgain("a late flush, " + verb)
	}
	w.write("/etc/nftables.conf", debiansFile)
}

// withoutPalisade checks that the firewall loads if our program hangs or is missing.
func (w *firewall) withoutPalisade() {
	w.t.Helper()
	const restore = "mv /usr/bin/palisade.real /usr/bin/palisade; systemctl restart palisade-boot"
	w.must("mv", "/usr/bin/palisade", "/usr/bin/palisade.real")
	w.loads("palisade is missing", "systemctl restart nftables")
	w.write("/usr/bin/palisade", "#!/bin/sh\n[ \"$1\" = hook ] || exit 1\ntrap '' TERM; sleep 600\n")
	w.must("chmod", "755", "/usr/bin/palisade")
	begin := time.Now()
	w.loads("palisade hangs", "timeout 60 systemctl restart nftables")
	w.t.Logf("palisade hangs: a restart takes %v", time.Since(begin).Round(time.Millisecond))
	w.must("sh", "-ec", restore)
	w.closesAgain("palisade is back")
	w.must("mv", "/usr/lib/palisade/nft", "/usr/lib/palisade/nft.away")
	w.loads("the script is missing", "systemctl restart nftables")
	w.closesAgain("the script is missing")
	w.must("mv", "/usr/lib/palisade/nft.away", "/usr/lib/palisade/nft")
}

// oldCopy loads a ruleset that was saved with a block that has been lifted since, and with a device that is gone.
func (w *firewall) oldCopy() {
	w.t.Helper()
	w.palisade("block", "add", "10.99.1.3", "--wait")
	saved := w.must("nft", "list", "ruleset")
	w.palisade("unblock", "10.99.1.3", "--wait")
	w.must("systemctl", "stop", "palisade.service")
	const gone = "table netdev palisade {\n\tchain ingress_9 { type filter hook ingress device \"a-name-that-is-too-long\" priority 0; }\n}\n"
	w.write("/etc/nftables.conf", "flush ruleset\n"+saved+"\n"+gone)
	freed := w.flows.start("10.99.1.3", "10.99.2.3")
	w.passing(freed)
	w.loads("a saved ruleset", "systemctl reload nftables; systemctl restart nftables")
	silent(w.t, "a saved ruleset", w.victims, w.since)
	lossless(w.t, "a saved ruleset", freed)
}

// million repeats the cycles beside a list of a million addresses, which blocks a second guest.
func (w *firewall) million() {
	w.t.Helper()
	var list strings.Builder
	for n := range 999_999 {
		fmt.Fprintf(&list, "11.%d.%d.%d\n", n>>15, n>>7&255, n%128*2)
	}
	w.write("/var/feed", list.String()+"10.99.2.3\n")
	w.palisade("list", "put", "feed", "/var/feed")
	w.palisade("block", "add", "feed", "--list", "--force", "--wait", "--timeout", "60s")
	blocked, listed := w.victims, w.flows.start("10.99.1.3", "10.99.2.3")
	w.victims = slices.Concat(listed, blocked)
	w.cycleWithEachAgent()
	w.palisade("unblock", "feed", "--list", "--wait")
	w.passing(listed)
	w.victims = blocked
}

// boots starts the machine with the saved ruleset of oldCopy, which plain nft refuses.
func (w *firewall) boots() {
	w.t.Helper()
	w.must("systemctl", "stop", "palisade.service")
	w.PowerOff(w.t)
	w.start()
	if state := w.property("nftables.service", "ActiveState"); state != "active" {
		w.t.Errorf("after a boot, the firewall is %s", state)
	}
	w.loads("after a boot", "systemctl restart nftables")
	silent(w.t, "after a boot", w.victims, w.since)
	w.write("/etc/nftables.conf", debiansFile)
}
