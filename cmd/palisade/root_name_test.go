package main

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
)

func TestPeopleReadAndTypeRoot(t *testing.T) {
	f := newEmptyEditFleet(t)
	add := fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.9/32")}, Reason: "abuse"}
	if res, err := f.Propose(t.Context(), fsm.Command{Actor: "unix:0", Op: add}); err != nil || res.Err != nil {
		t.Fatal(res.Err, err)
	}
	for _, line := range []string{
		"block show b1", "block ls --actor root -o csv", "block ls --actor unix:0 -o csv", "block ls --search root -o csv",
	} {
		if piped, _ := f.expect(cli.ExitOK, line, ""); !strings.Contains(piped, "unix:0") {
			t.Errorf("%s gives a program:\n%s", line, piped)
		}
	}
	f.expect(cli.ExitOK, "account set acme --note unix:0", "")
	for line, want := range map[string]string{"block show b1": "by root", "account ls": "unix:0"} {
		if _, screen := f.onTerminal(line, ""); !strings.Contains(screen, want) {
			t.Errorf("%s shows no %q:\n%s", line, want, screen)
		}
	}
	// The test's own token is called root.
	if code, screen := f.onTerminal("block lift 203.0.113.9 --reason abuse --actor root", ""); code == cli.ExitOK ||
		!strings.Contains(screen, "unix:0 or token:root") {
		t.Errorf("exit code %d:\n%s", code, screen)
	}
	f.expect(cli.ExitOK, "block lift 203.0.113.9 --reason abuse --actor unix:0", "")
}
