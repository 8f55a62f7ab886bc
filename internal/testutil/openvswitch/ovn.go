package openvswitch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// OVN is the central part of Open Virtual Network: its two databases, and ovn-northd.
type OVN struct{ daemons Switch }

// StartOVN starts OVN with the database schemas in a directory. It runs until the test ends, and only listens on Unix sockets.
func StartOVN(t testing.TB, schemas string) OVN {
	t.Helper()
	o := OVN{Switch{t: t, dir: t.TempDir(), netNS: "/proc/self/ns/net"}}
	t.Setenv("OVN_RUNDIR", o.daemons.dir) // where all programs of OVN look for the sockets
	for _, db := range []string{"nb", "sb"} {
		file := filepath.Join(o.daemons.dir, db+".db")
		o.run("ovsdb-tool", "create", file, filepath.Join(schemas, "ovn-"+db+".ovsschema"))
		o.daemons.start("ovsdb-server", file, "--remote=punix:"+o.socket(db))
		wait.Succeeds(t, "OVN has a database", func() error { _, err := os.Stat(o.socket(db)); return err })
	}
	o.daemons.start("ovn-northd")
	return o
}

func (o OVN) socket(db string) string { return filepath.Join(o.daemons.dir, "ovn"+db+"_db.sock") }

// AddChassis starts ovn-controller for a switch. address is the end of its Geneve tunnels.
func (o OVN) AddChassis(s Switch, name, address string) {
	s.t.Helper()
	s.Run("set", "Open_vSwitch", ".", "external_ids:system-id="+name, "external_ids:ovn-remote=unix:"+o.socket("sb"),
		"external_ids:ovn-encap-type=geneve", "external_ids:ovn-encap-ip="+address)
	s.start("ovn-controller")
	s.Run("wait-until", "Bridge", "br-int")
}

// Run runs commands of ovn-nbctl, one on each line, and waits until all chassis have applied them. A "+" stands for a space in an argument.
func (o OVN) Run(lines string) {
	o.daemons.t.Helper()
	args := []string{"--wait=hv", "--timeout=90"}
	for line := range strings.Lines(lines) {
		args = append(args, "--")
		for word := range strings.FieldsSeq(line) {
			args = append(args, strings.ReplaceAll(word, "+", " "))
		}
	}
	o.run("ovn-nbctl", args...)
}

func (o OVN) run(program string, args ...string) {
	t := o.daemons.t
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}
