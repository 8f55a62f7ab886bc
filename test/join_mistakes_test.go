package test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestFirstMistakesGetTheirAdvice: each is found before the fleet admits the node, so the same token works once it is mended.
func TestFirstMistakesGetTheirAdvice(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, Apart: 1, GuestsPerNode: 1, Config: "[apps]\nreserved_names = [\"www\"]\n"})
	const node = "node-2"
	l.startWithoutFleet(t, node)
	token := regexp.MustCompile(`pjt1\S+`).FindString(l.on(t, "node-1", "", 0, "join-token", "create"))
	right, err := os.ReadFile(l.config(node))
	if err != nil {
		t.Fatal(err)
	}
	mistyped := filepath.Join(t.TempDir(), "agent.toml")
	if err := os.WriteFile(mistyped, regexp.MustCompile(`[\d.]+:7420`).ReplaceAll(right, []byte("10.9.9.9:7420")), 0o600); err != nil {
		t.Fatal(err)
	}
	firewall := func(hook, rule string) string {
		return "add table inet fw; add chain inet fw c { type filter hook " + hook + " priority 0; " + rule + "; }"
	}
	for _, c := range []struct {
		name, config, rules, advice string
		code                        int
	}{
		{"a mistyped address", mistyped, "", "cluster.listen is 10.9.9.9:7420, but this machine does not have that address", 1},
		{"a firewall", l.config(node), firewall("input", "tcp dport 7420 reject"), "can't reach this node at 7420/tcp", 1},
		{"only TCP was opened", l.config(node), firewall("input", "udp dport 7421 drop"), "at 7421/udp; open these ports", 1},
		{"no way to the fleet", l.config(node), firewall("output", "tcp dport 7420 reject"), "firewalls must let TCP through", 4},
	} {
		if _, err := l.Exec(t.Context(), node, "nft", "flush ruleset; "+c.rules); err != nil {
			t.Fatal(err)
		}
		if out := l.on(t, node, token, c.code, "join", "-", "--config", c.config); !strings.Contains(out, c.advice) {
			t.Errorf("%s: the advice lacks %q:\n%s", c.name, c.advice, out)
		}
	}
	if _, err := l.Exec(t.Context(), node, "nft", "flush ruleset"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mistyped, []byte(strings.Replace(string(right), "reserved_names", "#", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	key, backup := filepath.Join(l.Dir(), "backup.key"), filepath.Join(l.Dir(), "fleet.age")
	recipient := regexp.MustCompile(`age1\S+`).FindString(l.on(t, "node-1", "", 0, "backup", "keygen", key))
	l.on(t, "node-1", "", 0, "backup", "--out", backup, "--recipient", recipient)
	for _, command := range [][]string{{"check", "-"}, {"restore", backup, "--identity", key, "--dry-run"}} {
		if out := l.on(t, node, token, 0, append(command, "--config", mistyped)...); !strings.Contains(out, "[apps] lacks reserved_names") {
			t.Errorf("%s does not name the section that differs:\n%s", command[0], out)
		}
	}
	if out := l.on(t, node, token, 0, "join", "-", "--config", l.config(node), "--wait", "0"); !strings.Contains(out, "has one voter") {
		t.Errorf("the second node is not told that its fleet has one voter:\n%s", out)
	}
}
