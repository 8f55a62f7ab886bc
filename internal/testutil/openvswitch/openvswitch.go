// Package openvswitch starts a switch for tests: Debian's Open vSwitch, with a database of its own, in a network namespace.
package openvswitch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// Schema is the only file that a switch needs besides its programs.
const Schema = "/usr/share/openvswitch/vswitch.ovsschema"

// Switch is a running switch.
type Switch struct {
	t     testing.TB
	dir   string
	netNS string
}

// Start starts a switch in the network namespace at a path, and returns when the switch accepts commands. It runs until the test ends.
func Start(t testing.TB, netNS string) Switch {
	t.Helper()
	s := Switch{t, t.TempDir(), netNS}
	at := func(name string) string { return filepath.Join(s.dir, name) }
	if out, err := exec.CommandContext(t.Context(), "ovsdb-tool", "create", at("conf.db"), Schema).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	s.start("ovsdb-server", at("conf.db"), "--remote=punix:"+at("db.sock"), "--unixctl="+at("db.ctl"))
	wait.Succeeds(t, "the switch has a database", func() error { _, err := os.Stat(at("db.sock")); return err })
	s.Run("--no-wait", "init")
	s.start("ovs-vswitchd", "unix:"+at("db.sock"), "--unixctl="+at("sw.ctl"))
	return s
}

// start runs a daemon in the foreground until the test ends.
func (s Switch) start(name string, args ...string) {
	s.t.Helper()
	all := append([]string{"--net=" + s.netNS, name, "-vconsole:warn"}, args...)
	cmd := exec.Command("nsenter", all...) //nolint:noctx // it is stopped after the context has ended
	cmd.Env = append(os.Environ(), "OVS_RUNDIR="+s.dir, "OVS_LOGDIR="+s.dir, "OVS_DBDIR="+s.dir)
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if s.t.Failed() {
			s.t.Logf("log of %s:\n%s", name, &log)
		}
	})
}

// Run changes the switch with ovs-vsctl, and waits until the change is in force.
func (s Switch) Run(args ...string) {
	s.t.Helper()
	args = append([]string{"--db=unix:" + filepath.Join(s.dir, "db.sock"), "--timeout=30"}, args...)
	if out, err := exec.CommandContext(s.t.Context(), "ovs-vsctl", args...).CombinedOutput(); err != nil {
		s.t.Fatalf("ovs-vsctl %v: %v\n%s", args, err, out)
	}
}
