package setup

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

func TestANodeThatCannotEncryptIsWarnedOf(t *testing.T) {
	const base = "node.id = 'n1'\ncluster.listen = '127.0.0.1:7420'\ncluster.gossip = '127.0.0.1:7421'\n"
	lacks := exec.CommandContext(t.Context(), "ip", "-n", nstest.New(t).Name, "link", "add", "test", "type", "wireguard").Run() != nil
	for config, tried := range map[string]bool{
		"": true, `move.mode = "off"`: false, "move.allow_clear_text = true": false, `node.disabled_features = ["move"]`: false,
	} {
		cfg, err := agent.ParseConfig(base+config, move.New())
		if err != nil {
			t.Fatal(err)
		}
		c := checker{Options: Options{Config: cfg}}
		c.kernelFeatures(t.Context())
		found := fmt.Sprint(c.found)
		if strings.Contains(found, "WireGuard") != tried || strings.Contains(found, "warning can't use WireGuard") != (tried && lacks) {
			t.Errorf("with %q, on a kernel that lacks WireGuard (%v): %s", config, lacks, found)
		}
	}
}
