package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/pelletier/go-toml/v2"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/internal/passive"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/ruleset"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/util/configtype"
)

func (c *Config) bootDir() string { return filepath.Join(c.DataDir, "boot") }

// BootConfig reads the part of a config file that Boot needs. A file that the agent would refuse must not leave the kernel empty: the
// returned config has defaults for what can't be read, and the error says what is wrong.
func BootConfig(path string, features ...feature.Feature) (Config, error) {
	cfg, err := LoadConfig(path, features...)
	if err == nil {
		return cfg, nil
	}
	var lenient struct {
		DataDir string `toml:"data_dir"`
		API     struct {
			Socket string `toml:"socket"`
		} `toml:"api"`
		Node struct {
			Guards    []configtype.Network `toml:"guards"`
			WatchOnly bool                 `toml:"watch_only"`
		} `toml:"node"`
	}
	b, _ := hook.ReadConfig(path) // err already reports a failure to read. Invalid UTF-8, usually in comments, is replaced below
	if toml.Unmarshal(resolveAliases(bytes.ToValidUTF8(b, []byte("?"))).text, &lenient) != nil {
		lenient.Node.Guards = nil // they may be incomplete after an error
	}
	cfg = Config{DataDir: lenient.DataDir, Node: NodeConfig{Guards: lenient.Node.Guards, WatchOnly: lenient.Node.WatchOnly}}
	cfg.Features, cfg.API.Socket = features, lenient.API.Socket
	cfg.setDefaults()
	return cfg, err
}

// Boot loads the saved rules into a kernel that has no rules of Palisade; see ruleset.Load.
func Boot(ctx context.Context, cfg Config, log *slog.Logger) (ruleset.Loaded, error) {
	if unlock, err := datadir.LockRules(ctx, cfg.DataDir); err == nil { // without the directory, a stale copy must still be removed
		defer unlock()
	}
	o := nft.Options{Changes: nft.NewChanges(), Dormancy: cfg.passiveFiles(), Logger: log}
	kernel, lists, err := openBlocking(o)
	if err != nil {
		return ruleset.Loaded{}, err
	}
	defer func() { _, _ = kernel.Close(), lists.Close() }() // the tables stay in the kernel
	return loadSaved(ctx, cfg, kernel, lists, o)
}

func tables(room string, o nft.Options) nft.Options {
	o.Logger = o.Logger.With("room", room)
	return o
}

// openBlocking connects to the kernel's tables of blocks and of lists.
func openBlocking(o nft.Options) (*nft.Kernel, *nft.Lists, error) {
	kernel, err := nft.Open(tables("kernel", o))
	if err != nil {
		return nil, nil, fmt.Errorf("open nftables: %w", err)
	}
	lists, err := nft.OpenLists(tables("lists", o))
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("open nftables for lists: %w", err), kernel.Close())
	}
	return kernel, lists, nil
}

func loadSaved(ctx context.Context, cfg Config, kernel *nft.Kernel, lists *nft.Lists, o nft.Options) (ruleset.Loaded, error) {
	log := o.Logger
	var restrictions error
	done, err := ruleset.Load(ctx, kernel, lists, ruleset.Options{
		Dir: cfg.bootDir(), Guards: configtype.Prefixes(cfg.Node.Guards), Logger: log,
		Empty:  func() { enforcing.DropTimes(log, cfg.bootDir()) }, // these times say since when the lost rules were in force
		Others: func() { restrictions = loadRestrictions(ctx, cfg, o) },
	})
	return done, errors.Join(err, restrictions)
}

// savedKernel passes every successful change of blocks to the Saver, which saves the rules for Boot.
type savedKernel struct {
	enforcing.Kernel
	saver *ruleset.Saver
}

// Apply changes the kernel.
func (k savedKernel) Apply(ctx context.Context, d enforce.Delta) error {
	err := k.Kernel.Apply(ctx, d)
	if err == nil {
		k.saver.Applied(d)
	}
	return err
}

// savedLists passes a change of lists to the Saver if the kernel then has exactly the new lists.
type savedLists struct {
	enforcing.ListKernel
	saver *ruleset.Saver
}

// Bring changes the kernel.
func (k savedLists) Bring(ctx context.Context, c nft.ListChange) error {
	err := k.ListKernel.Bring(ctx, c)
	if err == nil && c.Remove { // without Remove, the kernel also keeps older lists
		k.saver.Brought(c)
	}
	return err
}

// passiveKernel makes the tables dormant or active, as the passive.Switch requires, before it changes blocks.
type passiveKernel struct {
	enforcing.Kernel
	passive *passive.Switch
}

// Apply changes the kernel.
func (k passiveKernel) Apply(ctx context.Context, d enforce.Delta) error {
	if err := k.passive.Follow(ctx); err != nil {
		return err
	}
	return k.Kernel.Apply(ctx, d)
}

// passiveLists makes the tables dormant or active, as the passive.Switch requires, before it changes lists.
type passiveLists struct {
	enforcing.ListKernel
	passive *passive.Switch
}

// Bring changes the kernel.
func (k passiveLists) Bring(ctx context.Context, c nft.ListChange) error {
	if err := k.passive.Follow(ctx); err != nil {
		return err
	}
	return k.ListKernel.Bring(ctx, c)
}
