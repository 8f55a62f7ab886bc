package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/linux/hook"
)

// TestSlowTheHookIsQuick measures how long libvirt waits before a blocked guest migrates to a node: for the agent's answer, and for the
// process of the hook. "make bench" prints the figures.
func TestSlowTheHookIsQuick(t *testing.T) {
	t.Parallel()
	const (
		times = 100
		guest = "c7a5fdbd-edaf-9455-926a-d65c16db1809"
		xml   = "<domain type='kvm'><name>web</name><uuid>" + guest +
			"</uuid><devices><interface type='bridge'><mac address='52:54:00:00:00:77'/><source bridge='br0'/></interface></devices></domain>"
	)
	l := newLab(t, fleet.Options{GuestsPerNode: -1})
	follower, leader := l.follower(t)
	// hook_strict: the hook lets the guest in only if the agent has read back the rules.
	l.reconfigure(t, follower, "driver = \"static\"\n", "driver = [\"static\", \"libvirt\"]\n[inventory.libvirt]\nhook_strict = true\n")
	if _, err := l.Clients[leader].PutVM(t.Context(), guest, client.VMRequest{Addresses: []string{"10.90.200.77"}},
		client.Write{}); err != nil {
		t.Fatal(err)
	}
	l.Block(t, leader, client.Target{VM: guest})
	program := filepath.Join(t.TempDir(), "hook")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", program,
		module+"cmd/libvirt-hook")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	call := hook.Call{Config: l.config(follower), Guest: "web", Operation: "migrate", Sub: "begin"}
	l.Eventually(t, "the agent lets the guest in", func() error { return call.Decide(t.Context(), strings.NewReader(xml)) })
	took := map[string][]time.Duration{}
	measure := func(what string, ask func() error) {
		began := time.Now()
		if err := ask(); err != nil {
			t.Fatal(err)
		}
		took[what] = append(took[what], time.Since(began))
	}
	const inProcess, asProcess = "the agent's answer to libvirt's hook", "libvirt's hook as a process"
	for range times { // in turn, so that other work on the machine slows down both
		measure(inProcess, func() error { return call.Decide(t.Context(), strings.NewReader(xml)) })
		measure(asProcess, func() error {
			cmd := exec.CommandContext(t.Context(), program, "--config", call.Config, "web", "migrate", "begin", "-")
			cmd.Stdin = strings.NewReader(xml)
			return cmd.Run()
		})
	}
	for what, all := range took {
		slices.Sort(all)
		t.Logf("figure: %s, median: %v", what, all[times/2])
	}
	answer, process := took[inProcess][times/2], took[asProcess][times/2]
	// Starting the process takes longer than an answer, however busy the machine is. If the answer waited for a timer of raft, it would take
	// most of the time.
	if answer > process/2 {
		t.Errorf("the agent's answer takes %v of the %v that the hook takes", answer, process)
	}
}
