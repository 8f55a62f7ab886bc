package setup

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSavingAPrefix(t *testing.T) {
	const inline, saved = "[inventory]\nproxmox = {interval = \"1s\"}\n", "[inventory.proxmox]\nprefix = \"b-\"\n"
	for _, c := range []struct {
		before, after, refusal string
		agentRuns              bool
	}{
		{after: saved},
		{before: "[inventory.proxmox]\n# prefix = \"pve-\"\n", after: saved + "# prefix = \"pve-\"\n"},
		{before: inline, after: inline, refusal: `set inventory.proxmox.prefix = "b-"`},
		{after: saved, agentRuns: true, refusal: "restart it"},
	} {
		path, socket := filepath.Join(t.TempDir(), "palisade.toml"), filepath.Join(t.TempDir(), "api")
		if err := Write(path, c.before); err != nil {
			t.Fatal(err)
		}
		if c.agentRuns {
			listener, err := net.Listen("unix", socket)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { listener.Close() })
		}
		err := SavePrefixes(t.Context(), path, socket, map[string]string{"proxmox": "b-"})
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%q: the error is %v, want %q", c.before, err, c.refusal)
		}
		if got, _ := os.ReadFile(path); string(got) != c.after {
			t.Errorf("%q became %q", c.before, got)
		}
	}
}
