package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/enforcing/kerneltest"
	"github.com/palisade/palisade/agent/ruleset"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// A change that failed in the kernel is not saved.
func TestAFailedChangeIsNotSaved(t *testing.T) {
	dir := t.TempDir()
	one := enforce.Element{Prefix: netip.MustParsePrefix("10.0.0.1/32")}
	present := map[enforce.Element]struct{}{one: {}}
	caughtUp := make(chan struct{})
	close(caughtUp)
	saver := ruleset.NewSaver(slog.New(slog.DiscardHandler), dir, nft.Contents{Index: 5, Elements: present}, caughtUp)
	kernel := savedKernel{&kerneltest.Kernel{Elements: maps.Clone(present), Fail: errors.New("no")}, saver}
	if err := kernel.Apply(t.Context(), enforce.Delta{Index: 6, Remove: []enforce.Element{one}}); err == nil {
		t.Error("no error")
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := saver.Run(ended); err != nil { // before it returns, Run writes the last changes
		t.Fatal(err)
	}
	f, err := boot.ReadBlocks(dir)
	if err != nil || f.Index != 5 || len(f.Elements) != 1 {
		t.Errorf("saved are %v at index %d, %v", f.Elements, f.Index, err)
	}
}

// A config file that the agent would refuse still says where the ruleset is.
func TestBootConfig(t *testing.T) {
	file := filepath.Join(t.TempDir(), "palisade.toml")
	for content, want := range map[string]string{
		"data_dir = \"/srv/p\"\nwrong = 1\n[node]\nguards = [\"192.0.2.0/24\"]\n": "/srv/p [192.0.2.0/24]",
		"data_dir = \"/srv/p\"\n[node\n":                                          "/srv/p []", // data_dir was read before the error
		"":                                                                        "/var/lib/palisade []",
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := BootConfig(file)
		if got := fmt.Sprint(cfg.DataDir, " ", cfg.Node.Guards); got != want || err == nil || cfg.Log.Level == "" {
			t.Errorf("%q: %s, %v; want %s and what is wrong", content, got, err, want)
		}
	}
}

// TestBootContinuesAnInterruptedLoad: the tables that a failed or interrupted load has created do not count as loaded rules.
func TestBootContinuesAnInterruptedLoad(t *testing.T) {
	nstest.Unshare(t)
	log, cfg := slog.New(slog.DiscardHandler), Config{DataDir: t.TempDir()}
	w := boot.NewBlocksWriter(cfg.bootDir())
	saved := boot.Blocks{Index: 4, Elements: map[enforce.Element]struct{}{{Prefix: netip.MustParsePrefix("10.0.0.9/32")}: {}}}
	lists := savedList(t)
	if err := errors.Join(w.Begin(saved), w.Close(), boot.WriteLists(cfg.bootDir(), lists, 4)); err != nil {
		t.Fatal(err)
	}
	kernel, listKernel, err := openBlocking(nft.Options{Changes: nft.NewChanges(), Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	_, err = kernel.Adopt(t.Context())
	if err := errors.Join(err, listKernel.Bring(t.Context(), nft.ListChange{Lists: lists}), kernel.Close(), listKernel.Close()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []ruleset.Loaded{{Elements: 1, Index: 4, Lists: 1}, {InKernel: true}} {
		if got, err := Boot(t.Context(), cfg, log); err != nil || got != want {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
	}
}

// savedList returns a blocked list with one address.
func savedList(t *testing.T) *enforce.Lists {
	t.Helper()
	var b fsm.PrefixSetBuilder
	b.Add(netip.MustParsePrefix("10.0.0.8/32"))
	set, _ := b.Set()
	ops := []fsm.Op{fsm.BeginList{Upload: "u", Name: "feed"}}
	for part := range set.Packed(1 << 20) {
		ops = append(ops, fsm.AddListChunk{Upload: "u", Prefixes: part})
	}
	store := fsm.NewStore()
	for i, op := range append(ops, fsm.CommitList{Upload: "u"}, fsm.AddBlock{Target: fsm.Target{List: "feed"}, Reason: "abuse"}) {
		data, err := fsmtest.Marshal(fsm.Command{Time: time.Now(), Actor: "test", Op: op})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := store.ApplyBatch([]fsm.Entry{{Index: uint64(i + 1), Data: data}}); err != nil || r[0].Err != nil {
			t.Fatal(err, r)
		}
	}
	return enforce.CompileLists(store.View(), enforce.Local{})
}
