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
	l := newLab(t, fleet.Options{Nodes: 2, Apart: 1, GuestsPerNode: 1})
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
	l.on(t, node, token, 0, "check", "-", "--config", l.config(node))
	if out := l.on(t, node, token, 0, "join", "-", "--config", l.config(node), "--wait", "0"); !strings.Contains(out, "can't lose it") {
		t.Errorf("the second node is not told that its fleet has one voter:\n%s", out)
	}
}
