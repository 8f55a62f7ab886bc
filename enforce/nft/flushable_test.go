package nft

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce/nft/spare"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// beforeReload has tables of the admin that a script may replace or add to, and one of ours.
const beforeReload = `flush ruleset
table inet filter {
	set staff { type ipv4_addr; flags interval; auto-merge; elements = { 192.0.2.0/25, 203.0.113.0/24 }; }
	chain input { type filter hook input priority 0; ip saddr @staff accept; }
	chain old { }
}
table ip nat { flags dormant; }
table inet palisade_ports { chain old { }; }
table inet palisade { set a4 { type ipv4_addr; elements = { 198.51.100.1 }; }; }
`

const staleCopy = "table inet palisade {\n\tset a4 { type ipv4_addr; elements = { 198.51.100.2 }; }\n  }\n" +
	"table netdev palisade {\n\tchain gone { type filter hook ingress device \"a-name-that-is-too-long\" priority 0; }\n}"

var ourTable = regexp.MustCompile(`(?s)table inet palisade \{.*?\n\}\n`)

// TestASparingScriptHasTheEffectOfPlainNft runs generated files through nft, as they are and rewritten.
func TestASparingScriptHasTheEffectOfPlainNft(t *testing.T) {
	t.Parallel()
	n, dir := testnet.NewNamespace(t), t.TempDir()
	keepOwnedTable(t, n)
	write := func(name, content string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	parts := []string{
		"flush ruleset", "flush ruleset inet", `include "` + write("flush.nft", "# all of it\nflush ruleset\n") + `"`, staleCopy, staleCopy,
		"table inet filter {\n\tset staff { type ipv4_addr; flags interval; auto-merge; elements = { 192.0.2.128/25 }; }\n}",
		"table inet filter { chain input { type filter hook input priority 0; tcp dport { 23, 25 } drop comment \"} flush ruleset;\"; }; }",
		"table ip nat { chain out { type nat hook postrouting priority 100; masquerade; }; }",
		"add table inet palisade_ports; add chain inet palisade_ports new", "add rule inet filter old drop", "# {", "nonsense",
	}
	// load returns the other tables, and ours, after nft has run. Tables are sorted, because a flush changes their order.
	load := func(run func() error) (others []string, ours string, loaded bool) {
		n.RunInput(beforeReload, "nft", "-f", "-")
		loaded = run() == nil
		all := n.Run("nft", "list", "ruleset") + "\n"
		others = strings.Split(strings.TrimSpace(ourTable.ReplaceAllString(all, ""))+"\n", "\n}\n")
		slices.Sort(others)
		return others, ourTable.FindString(all), loaded
	}
	random, spared := rand.New(rand.NewPCG(1, 2)), 0
	for range 30 {
		lines := []string{parts[random.IntN(4)]}
		for range 3 {
			lines = append(lines, parts[random.IntN(len(parts))])
		}
		script := strings.Join(lines, "\n") + "\n"
		want, _, wantLoaded := load(func() error {
			_, err := n.Try("", "nft", "-f", write("plain.nft", strings.ReplaceAll(script, staleCopy, "")))
			return err
		})
		var rewritten string
		got, ours, loaded := load(func() error {
			tables, err := Flushable(t.Context(), Options{NetNS: n.FD})
			if err == nil {
				rewritten, err = spare.Script([]string{"-f", write("saved.nft", script)}, tables)
			}
			if err != nil {
				t.Fatalf("%v:\n%s", err, script)
			}
			_, err = n.Try(rewritten, "nft", "-f", "-")
			return err
		})
		if loaded != wantLoaded || !slices.Equal(got, want) {
			t.Errorf("this script:\n%s\nloads: %v, want %v, and gives:\n%s\nwant:\n%s", script, loaded, wantLoaded, got, want)
		}
		if strings.Contains(ours, "198.51.100.2") {
			t.Errorf("this script has revived a block:\n%s", script)
		}
		if loaded && strings.Contains(ours, "198.51.100.1") {
			spared++
		}
	}
	if spared < 8 {
		t.Errorf("only %d scripts have loaded and spared our table", spared)
	}
}

// keepOwnedTable creates a table that only its owner can delete, as firewalld does.
func keepOwnedTable(t *testing.T, n testnet.Namespace) {
	t.Helper()
	owner := exec.CommandContext(t.Context(), "nsenter", "--net="+n.Path(), "nft", "-i")
	commands, err := owner.StdinPipe()
	if err == nil {
		err = owner.Start()
	}
	if err == nil {
		t.Cleanup(func() { _ = owner.Wait() }) // it is killed when the test ends
		_, err = commands.Write([]byte("add table inet firewalld { flags owner; }\n"))
	}
	if err != nil {
		t.Fatal(err)
	}
	wait.Poll{}.Succeeds(t, "the table exists", func() error {
		_, err := n.Try("", "nft", "list table inet firewalld")
		return err
	})
}
