package ruleset

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// TestBlocksAreLoadedFirst: no block waits for the other tables, and a load that ends among these is repeated.
func TestBlocksAreLoadedFirst(t *testing.T) {
	n, dir := testnet.NewNamespace(t), t.TempDir()
	w := boot.NewBlocksWriter(dir)
	saved := boot.Blocks{Index: 4, Elements: map[enforce.Element]struct{}{{Prefix: netip.MustParsePrefix("198.51.100.9/32")}: {}}}
	if err := errors.Join(w.Begin(saved), w.Close()); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ cutShort, loads bool }{{true, true}, {false, true}, {false, false}} {
		kernel, err := nft.Open(nft.Options{NetNS: n.FD})
		lists, listsErr := nft.OpenLists(nft.Options{NetNS: n.FD})
		if err := errors.Join(err, listsErr); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		loaded := false
		_, err = Load(ctx, kernel, lists, Options{Dir: dir, Logger: slog.New(slog.DiscardHandler), Others: func() {
			loaded = true
			if !strings.Contains(n.Run("nft", "list", "ruleset"), "198.51.100.9") {
				t.Error("the block waits for the other tables")
			}
			if step.cutShort {
				cancel()
			}
		}})
		cancel()
		if (err != nil) != step.cutShort || loaded != step.loads {
			t.Errorf("%+v: other tables were loaded: %t; %v", step, loaded, err)
		}
		if err := errors.Join(kernel.Close(), lists.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
