package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testnet"
)

func TestCheckNamesTheLimitsOfMacvtap(t *testing.T) {
	ns, config := testnet.NewNamespace(t), writeNodeConfig(t, t.TempDir())
	ns.Run("ip", "link", "add", "up0", "type", "veth")
	if out := ns.Run("palisade", "check", "--config", config); strings.Contains(out, "on macvtap") {
		t.Errorf("without a macvtap:\n%s", out)
	}
	ns.Run("ip", "link", "add", "link", "up0", "name", "guest", "type", "macvtap")
	out := ns.Run("palisade", "check", "--config", config)
	if rules := ns.Run("nft", "list", "ruleset"); rules != "" {
		t.Errorf("the check has left rules:\n%s", rules)
	}
	_, noEgress := ns.Try("add table netdev t\nadd chain netdev t c { type filter hook egress device lo priority 0; }\n", "nft", "-f", "-")
	if !strings.Contains(out, "on macvtap, reject and redirect only drop") || strings.Contains(out, "direction") != (noEgress != nil) {
		t.Errorf("with a macvtap (nft's error for the egress hook: %v):\n%s", noEgress, out)
	}
}

// writeNodeConfig returns the path of a config file for a node that has all its files in dir.
func writeNodeConfig(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "palisade.toml")
	config := fmt.Sprintf(`data_dir = %q
api.socket = %q
node.id = "node-1"
cluster.listen = "127.0.0.1:7420"
cluster.gossip = "127.0.0.1:7421"
`, dir, filepath.Join(dir, "api.sock"))
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
