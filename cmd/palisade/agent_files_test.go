package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/machine"
)

func TestTheCheckOpensEachFileOfTheConfig(t *testing.T) {
	dir := t.TempDir()
	key, config := filepath.Join(dir, "dns.key"), filepath.Join(dir, "palisade.toml")
	check := func(files map[string]string) error {
		for name, content := range files {
			if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		all := features()
		cfg, err := agent.LoadConfig(config, all...)
		if err != nil {
			t.Fatal(err)
		}
		return machine.OpenNamedFiles(cfg, all)
	}
	text := strings.ReplaceAll(`[node]
id = "n1"
[cluster]
listen = "192.0.2.1:7420"
gossip = "192.0.2.1:7421"
[move.dns]
name = "{id}.example.net"
server = "192.0.2.53:53"
zone = "example.net"
key_file = "KEY"
`, "KEY", key)
	for _, files := range []map[string]string{{config: text}, {key: "no key"}} {
		if err := check(files); err == nil || !strings.Contains(err.Error(), "move.dns.key_file") {
			t.Errorf("with %q: %v", files, err)
		}
	}
	if err := check(map[string]string{key: `key "palisade" { algorithm hmac-sha256; secret "c2VjcmV0"; };`}); err != nil {
		t.Error(err)
	}
}
