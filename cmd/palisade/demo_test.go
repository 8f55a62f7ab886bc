package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/demo"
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
	g := &cli.Globals{Stdout: &out}
	demo.PrintPage(g, "palisade", fleet.Status{Nodes: []fleet.NodeStatus{{Name: "node-1", API: url, Socket: socket}}})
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
