package main

import (
	"regexp"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestATerminalShowsTheNameOfAKindAndAPipeKeepsItsText(t *testing.T) {
	f := newEmptyEditFleet(t)
	const id = "20260101-000000-00000001"
	f.expect(cli.ExitOK, "upgrade finish", "")
	f.expect(cli.ExitOK, "incident thresholds --vm web flood_in=7", "")
	f.Apply(fsm.PutObject{Kind: shared.Incidents.Name(), ID: id, Data: `{"vm":"vm-1","kind":"flood_in","began":"2026-01-01T00:00:00Z"}`})
	f.Apply(fsm.PutObject{Kind: shared.Responses.Name(), ID: id, Data: `{"vm":"vm-1","kind":"flood_in","policy":"p","state":"proposed"}`})
	for _, name := range []string{"mass mailing", "a newer kind"} {
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: name[:1], Note: "incident i1: " + name + ", by policy p"})
	}
	for _, c := range []struct{ line, terminal, piped string }{
		{"incident ls", `  packet flood  `, `  flood_in  `},
		{"incident show web", ` packet flood \(flood_in\)`, ` many packets to it \(flood_in\)`},
		{"incident thresholds", `\nflood_in \(packet flood\) +300000`, `\nflood_in +300000`},
		{"incident overrides", ` flood_in \(packet flood\) +7 `, ` flood_in +7 `},
		{"response ls", `  packet flood  `, `  many packets to it  `},
		{"policy set p --step drop --dry-run", `  packet flood  `, `  flood_in  `},
		{"vm show web", `incident +packet flood, since`, `incident +many packets to it, since`},
		{"vm show web", `proposal +\(packet flood, policy p\)`, `proposal +\(many packets to it, policy p\)`},
		{"block show b1", `i1: spam, by policy p`, `i1: mass mailing, by policy p`},
		{"block show b2", `i1: a newer kind, by policy p`, `i1: a newer kind, by policy p`},
		{"status", `1 open: \S+ \(packet flood\)`, `1 open: \S+ \(flood_in\)`},
	} {
		if _, screen := f.onTerminal(c.line, ""); !regexp.MustCompile(c.terminal).MatchString(screen) {
			t.Errorf("palisade %s: want %q on the terminal:\n%s", c.line, c.terminal, screen)
		}
		if out, _ := f.expect(cli.ExitOK, c.line, ""); !regexp.MustCompile(c.piped).MatchString(out) {
			t.Errorf("palisade %s: want %q in the pipe:\n%s", c.line, c.piped, out)
		}
	}
}
