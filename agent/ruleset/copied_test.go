package ruleset

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// staleLists is the essence of a saved table of lists.
const staleLists = `table inet palisade_lists {
	set enforced { type mark . mark; elements = { 0 . 99 }; }
	set both_a4_32 { type ipv4_addr; size 1536; elements = { 203.0.113.9 }; }
	chain source_4 { ip saddr != @both_a4_32 return; }
}
`

// TestLoadReplacesACopy: tables from a saved firewall give way to the files, whatever their log index. A second Load changes nothing.
func TestLoadReplacesACopy(t *testing.T) {
	const copyIndex = 7
	for name, index := range map[string]uint64{"older copy": copyIndex + 1, "same index": copyIndex, "newer copy": 1, "no files": 0} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			n, dir := testnet.NewNamespace(t), t.TempDir()
			load := func() (*nft.Kernel, Loaded) {
				kernel, err := nft.Open(nft.Options{NetNS: n.FD})
				check(err)
				lists, err := nft.OpenLists(nft.Options{NetNS: n.FD})
				check(err)
				t.Cleanup(func() { _, _ = kernel.Close(), lists.Close() })
				done, err := Load(t.Context(), kernel, lists, Options{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
				check(err)
				return kernel, done
			}
			kernel, _ := load()
			_, err := kernel.Adopt(t.Context())
			check(err)
			check(kernel.Apply(t.Context(), enforce.Delta{Index: copyIndex, Add: []enforce.Element{{Tap: "vnet1"}, element("203.0.113.1/32")}}))
			n.ReloadRuleset()
			n.RunInput(staleLists, "nft", "-f", "-")
			if index > 0 {
				w, saved := boot.NewBlocksWriter(dir), map[enforce.Element]struct{}{{Tap: "vnet1"}: {}, element("192.0.2.1/32"): {}}
				check(errors.Join(w.Begin(boot.Blocks{Index: index, Elements: saved}), w.Close()))
			}

			kernel, done := load()
			rules := n.Run("nft", "list", "ruleset")
			stale := strings.Contains(rules, "vnet1") || strings.Contains(rules, "203.0.113.")
			if done.InKernel || done.Index != index || stale || strings.Contains(rules, "192.0.2.1") != (index > 0) {
				t.Fatalf("%+v\n%s", done, rules)
			}

			check(kernel.Apply(t.Context(), enforce.Delta{Index: 20, Add: []enforce.Element{{Tap: "vnet2"}}}))
			rules = n.Run("nft", "list", "ruleset")
			if _, done := load(); !done.InKernel || n.Run("nft", "list", "ruleset") != rules {
				t.Errorf("on a live node: %+v", done)
			}
		})
	}
}
