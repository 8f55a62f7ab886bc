package spare

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestScript(t *testing.T) {
	const (
		deletions = "delete table inet filter; delete table ip nat; "
		own       = "table inet filter { chain input { tcp dport 23 drop; }; }"
		saved     = "table inet palisade {\n\tset a4 {\n\t\ttype ipv4_addr\n\t\telements = { 192.0.2.1 comment \"}\" }\n\t}\n }\n"
		refused   = "refused"
		unchanged = "unchanged"
	)
	tables := []Table{{"inet", "filter"}, {"inet", "palisade"}, {"ip", "nat"}, {"netdev", "palisade_lists"}}
	dir := t.TempDir()
	for name, content := range map[string]string{
		"flush.nft": "flush ruleset\n", "cut.nft": "flush ruleset", "own.nft": own + "\n", "loop.nft": `include "` + dir + `/loop.nft"`,
		"d/.hidden.nft": "nonsense", "d/1.nft": saved, "d/2.nft": own, "d/3.nft/folder": "nonsense",
	} {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, script, want string }{
		{"Debian's file", "#!/usr/sbin/nft -f\n\nflush ruleset # all\n" + own, "#!/usr/sbin/nft -f " + deletions + own},
		{"a continued line", "flush \\\n\truleset;" + own, deletions + own},
		{"after a variable", "define a = { 1, 2 }\nflush ruleset", "define a = { 1, 2 } " + deletions},
		{"one family, then all", "flush ruleset ip; flush ruleset", "delete table ip nat; delete table inet filter;"},
		{"a saved ruleset", "flush ruleset\n" + saved + own, deletions + own},
		{"a saved ruleset without a flush", "table inet palisade\ndelete table inet palisade\n" + saved + own, own},
		{"a late flush stays", own + "\nflush ruleset\n" + saved, own + " flush ruleset"},
		{"an included flush", `include "DIR/flush.nft"; include "DIR/own.nft"`, deletions + `include "DIR/own.nft"`},
		{"an included copy", `include "DIR/d/*.nft"`, own},
		{"a flush after an included table", `include "DIR/own.nft"; flush ruleset`, unchanged},
		{"a pattern without files", `include "DIR/none/*";flush ruleset`, `include "DIR/none/*";` + deletions},
		{"an absolute path inside a table", `flush ruleset; table ip a { include "/a"; }`, deletions + `table ip a { include "/a"; }`},
		{"no flush", own, unchanged},
		{"a flush in a comment or a string", "# flush ruleset\ntable ip a { comment \"\nflush ruleset\n\"; }", unchanged},
		{"the admin's table with our prefix", "table inet palisade_ports {\n}", unchanged},
		{"an unknown family", "flush ruleset all", unchanged},
		{"a flush with braces", "flush ruleset {}", unchanged},
		{"a copy that swallows a table", "table inet palisade {\n" + own + "\n}", refused},
		{"a word after a copy", "table inet palisade {\n} nonsense", refused},
		{"an open brace", "flush ruleset\ntable ip a {", refused},
		{"a stray brace", "flush ruleset\n}", refused},
		{"an open string", "flush ruleset\ninclude \"", refused},
		{"a missing file", `flush ruleset; include "DIR/missing"`, refused},
		{"an included flush without a newline", `include "DIR/cut.nft"`, refused},
		{"a device", `flush ruleset; include "/dev/null"`, refused},
		{"a variable as a file", `flush ruleset; include $a`, refused},
		{"a file that includes itself", `flush ruleset; include "DIR/loop.nft"`, refused},
		{"a class of characters", `flush ruleset; include "DIR/d/[!1].nft"`, refused},
		{"a relative path outside of /etc", `flush ruleset; include "own*.nft"`, refused},
		{"a relative path inside a table", `flush ruleset; table ip a { include "a"; }`, refused},
	} {
		file := filepath.Join(dir, "nftables.conf")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(c.script, "DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Script([]string{"-f", file}, tables)
		if errors.Is(err, ErrUnchanged) {
			got = unchanged
		} else if err != nil {
			got = refused
		}
		if got = strings.Join(strings.Fields(strings.ReplaceAll(got, dir, "DIR")), " "); got != strings.TrimSpace(c.want) {
			t.Errorf("%s: got %q (%v), want %q", c.name, got, err, c.want)
		}
	}
}

func TestArguments(t *testing.T) {
	tables := []Table{{"ip", "nat"}}
	for _, args := range [][]string{{"flush", "ruleset"}, {`flush ruleset; include "palisade-has-none/*";`}} {
		if got, err := Script(args, tables); err != nil || !strings.HasPrefix(got, "delete table ip nat;") {
			t.Errorf("%q: %q, %v", args, got, err)
		}
	}
	for _, args := range [][]string{{"-c", "flush ruleset"}, {"-f", "-"}, {"-j", "-f", "spare.go"}, {"list", "ruleset"}} {
		if got, err := Script(args, tables); err == nil {
			t.Errorf("%q is rewritten to %q", args, got)
		}
	}
	if got, err := Script([]string{"flush ruleset"}, []Table{{"ip", "a; add table ip b"}}); err == nil {
		t.Errorf("the name of a table has become a command: %q", got)
	}
}

// A table that Ours lacks would be deleted by each reload of the firewall.
func TestOursHasTheTablesOfAllFeatures(t *testing.T) {
	opens := regexp.MustCompile(`(?:restrict\.Names\{Table: |(?:Tables|declared)\.Open\()"(\w+)"`)
	found := 0
	for _, top := range []string{"../../../agent", "../../../feature"} {
		err := filepath.WalkDir(top, func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			source, err := os.ReadFile(file)
			for _, match := range opens.FindAllSubmatch(source, -1) {
				if found++; !Ours("palisade_" + string(match[1])) {
					t.Errorf("Ours lacks the table %s of %s", match[1], file)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if found < 10 {
		t.Errorf("only %d tables were found in the source", found)
	}
}
