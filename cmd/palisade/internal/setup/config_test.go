package setup

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/feature/lists"
)

func TestABlankConfigIsFilledAndKeepsWhatIsSet(t *testing.T) {
	packaged, err := os.ReadFile("../../../../deploy/debian/palisade.toml")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ text, api, driver string }{
		"of the package": {string(packaged), "[2001:db8::1]:8440", "proxmox"},
		"BOM and CRLF":   {"\ufeff" + strings.ReplaceAll(string(packaged), "\n", "\r\n"), "[2001:db8::1]:8440", "proxmox"},
		"empty":          {"", "[2001:db8::1]:8440", "proxmox"},
		"partly by hand": {"[api]\nlisten = \"127.0.0.1:9\" # mine\n[inventory]\ndriver = \"none\"\n[node]", "127.0.0.1:9", "none"},
	} {
		path := filepath.Join(t.TempDir(), "palisade.toml")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		filled := ReadBlank(path).Filled(Values{ID: "kvm1", Address: netip.MustParseAddr("2001:db8::1"), Driver: "proxmox", WatchOnly: true})
		cfg, err := agent.ParseConfig(filled, lists.New())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if cfg.Node.ID != "kvm1" || !cfg.Node.WatchOnly || cfg.Cluster.Gossip != "[2001:db8::1]:7421" || cfg.API.Listen != c.api ||
			cfg.Inventory.Driver != c.driver {
			t.Errorf("%s: %+v", name, cfg)
		}
		if err := Write(path, filled); err != nil || ReadBlank(path) != nil {
			t.Errorf("%s: the filled config is blank again: %v", name, err)
		}
	}
}

func TestHypervisor(t *testing.T) {
	for file, want := range map[string]string{"usr/bin/pvesh": "proxmox", "usr/sbin/virtqemud": "libvirt", "usr/bin/ls": "none"} {
		if got := Hypervisor(fstest.MapFS{file: {}}); got != want {
			t.Errorf("with %s: %s, want %s", file, got, want)
		}
	}
}
