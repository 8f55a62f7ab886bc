package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// The demo prints the address of the web page, and a command that creates the first user. This command must work as it is printed. Only the
// password, for which it asks on a terminal, comes from a file here.
func TestTheDemoShowsItsPage(t *testing.T) {
	f := apitest.New(t)
	socket, url := listen(t, f)
	var out bytes.Buffer
	g := &Globals{Stdout: &out}
	printPage(g, "palisade", fleet.Status{Nodes: []fleet.NodeStatus{{Name: "node-1", API: url, Socket: socket}}})
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if !strings.Contains(lines[0], url+"/") {
		t.Errorf("it does not say where the page is: %s", lines[0])
	}
	command := lines[len(lines)-1]
	if !strings.Contains(command, "user add admin") {
		t.Fatalf("the last line is %q", command)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "pass"), []byte("correct horse battery staple\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-eu", "-c", command+" --password-file pass")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	if u, ok := f.View().User("admin"); !ok || u.Scope != fsm.ScopeAdmin {
		t.Errorf("the user is %+v, %t", u, ok)
	}
}

// TestTheDemoSuggestsWhatItCanDo: a single node has no other one to migrate to, and a QEMU VM can't misbehave.
func TestTheDemoSuggestsWhatItCanDo(t *testing.T) {
	for _, c := range []struct {
		nodes              int
		netns              string
		migrate, misbehave bool
	}{{2, "pal-vm1", true, true}, {1, "pal-vm1", false, true}, {2, "", true, false}} {
		var out bytes.Buffer
		guest := fleet.GuestStatus{Name: "guest1", Node: "node-1", Netns: c.netns, Addresses: []string{"10.90.1.1"}}
		printTries(&Globals{Stdout: &out}, "palisade", "demo", fleet.Status{
			Nodes:  []fleet.NodeStatus{{Name: "node-1", Netns: "pal1"}, {Name: "node-2", Netns: "pal2"}}[:c.nodes],
			Guests: []fleet.GuestStatus{guest},
		})
		if text := out.String(); strings.Contains(text, "demo migrate guest1 node-2") != c.migrate ||
			strings.Contains(text, "demo migrate") != c.migrate || strings.Contains(text, "demo misbehave") != c.misbehave {
			t.Errorf("%+v: %s", c, text)
		}
	}
}

func TestTheTunnelLeadsToTheAddressThatTheUserCameBy(t *testing.T) {
	t.Setenv("SUDO_USER", "")
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for connection, want := range map[string]string{
		"":                                     "ssh -L 18441:127.0.0.1:18441 root@" + host,
		"198.51.100.7 50000 203.0.113.5 22":    "ssh -L 18441:127.0.0.1:18441 root@203.0.113.5",
		"2001:db8::7 50000 2001:db8:1::5 2222": "ssh -p 2222 -L 18441:127.0.0.1:18441 root@2001:db8:1::5",
	} {
		if got := tunnel("18441", connection); got != want {
			t.Errorf("%q: %q, want %q", connection, got, want)
		}
	}
	t.Setenv("SUDO_USER", "ann")
	if got := tunnel("18441", ""); !strings.HasSuffix(got, " ann@"+host) {
		t.Errorf("for a user of sudo: %q", got)
	}
}
