// Package ruleset carries this node's rules over a reboot of the machine: the Saver stores on disk what the kernel enforces, and Load
// brings it back before the first guest starts.
package ruleset

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
)

// Loaded says what Load did.
type Loaded struct {
	// InKernel reports that the kernel already had Palisade's tables, and not just a copy that nft loaded from a file. In this case Load read
	// no files and changed nothing.
	InKernel bool
	// None reports that there are no files: the node has never been in a fleet.
	None     bool
	Elements int    // loaded elements of blocks
	Index    uint64 // log index of the saved blocks
	Lists    int    // prefixes of lists that were loaded
}

// Options say what to load.
type Options struct {
	Dir    string         // has the files that the Saver wrote
	Guards []netip.Prefix // protected prefixes, which are never blocked
	// Empty is called before blocks are loaded, if the kernel does not have them; may be nil.
	Empty func()
	// Others loads the remaining tables. It is called after the ordinary blocks and before the lists, which can take longest, and again by
	// the next Load if this one is cut short. It may be nil.
	Others func()
	Logger *slog.Logger
}

// Load brings the saved rules into the kernel, unless the kernel already has Palisade's tables. It continues a load that was interrupted.
// A copy of the tables that came with a saved firewall is replaced, whatever its log index.
// Load needs no agent, no network and no quorum. If a part of the files is damaged, it loads the rest and logs the damage. It returns an
// error if blocks or lists can't be loaded at all.
func Load(ctx context.Context, kernel *nft.Kernel, lists *nft.Lists, o Options) (Loaded, error) {
	var done Loaded
	log := o.Logger
	hasBlocks, _, err := loaded(ctx, kernel)
	if err != nil {
		return done, err
	}
	hasLists, listsBegun, err := loaded(ctx, lists)
	if err != nil {
		return done, err
	}
	if hasBlocks && !listsBegun { // without lists in force there are no tables of lists
		log.Info("the kernel already has Palisade's rules: they are left as they are")
		done.InKernel = true
		return done, nil
	}
	var noBlocks, noLists bool
	var blocksErr, listsErr error
	if !hasBlocks {
		if o.Empty != nil {
			o.Empty()
		}
		noBlocks, blocksErr = loadBlocks(ctx, o, kernel, &done)
		if o.Others != nil {
			o.Others()
		}
	}
	if !hasLists {
		noLists, listsErr = loadLists(ctx, o, lists, &done)
	}
	if done.Index > 0 {
		blocksErr = markComplete(ctx, kernel, done.Index)
	}
	done.None = noBlocks && noLists
	if done.None {
		log.Info("no ruleset was saved on this node yet: nothing is loaded", "dir", o.Dir)
	}
	return done, errors.Join(blocksErr, listsErr)
}

// markComplete gives the tables of blocks their log index. That comes last, because a kernel with an index is not loaded again.
func markComplete(ctx context.Context, kernel *nft.Kernel, index uint64) error {
	err := ctx.Err()
	if err == nil {
		err = kernel.Apply(ctx, enforce.Delta{Index: index})
	}
	if err != nil {
		return fmt.Errorf("complete the saved ruleset: %w", err)
	}
	return nil
}

// loaded reports whether the kernel has tables with complete content (present), or tables that an interrupted load has left (begun). A log
// index is recorded only when the content is complete. A copy has none, so it counts as begun.
func loaded(ctx context.Context, tables interface {
	Exists(ctx context.Context) (bool, error)
	Index(ctx context.Context) (uint64, error)
}) (present, begun bool, err error) {
	exists, err := tables.Exists(ctx)
	var index uint64
	if exists && err == nil {
		index, err = tables.Index(ctx)
	}
	if err != nil {
		return false, false, fmt.Errorf("look for tables: %w", err)
	}
	return index > 0, exists && index == 0, nil
}

func loadBlocks(ctx context.Context, o Options, kernel *nft.Kernel, done *Loaded) (none bool, err error) {
	log := o.Logger
	copied, err := kernel.Copied(ctx)
	if err != nil {
		return false, fmt.Errorf("look for a copy of the tables: %w", err)
	}
	f, err := boot.ReadBlocks(o.Dir)
	none = errors.Is(err, boot.ErrNone)
	var trimErr error
	if err != nil && copied {
		trimErr = trimCopy(ctx, o, kernel, none)
	}
	if none {
		return true, trimErr
	}
	if err != nil {
		return false, errors.Join(fmt.Errorf("read the saved ruleset: %w", err), trimErr)
	}
	if f.Damaged != nil {
		log.Error("a part of the saved ruleset is damaged; what was saved before it is loaded", "file", f.File, "index",
			f.Index, "err", f.Damaged)
	}
	if f.Unknown > 0 {
		log.Error("a newer version saved elements that this one does not support; they are left out", "file", f.File, "elements", f.Unknown)
	}
	present, err := kernel.Adopt(ctx)
	if err != nil {
		return false, fmt.Errorf("create the tables: %w", err)
	}
	missing, err := kernel.Missing(ctx)
	if err != nil {
		return false, fmt.Errorf("ask the kernel which features it supports: %w", err)
	}
	d := enforce.Delta{Add: bootable(f.Elements, o.Guards, func(k fsm.Kind) bool { return missing[k] != nil })}
	if copied {
		d.Remove = surplus(present, d.Add)
	}
	if err := kernel.Apply(ctx, d); err != nil {
		return false, fmt.Errorf("load the saved ruleset: %w", err)
	}
	done.Elements, done.Index = len(d.Add), f.Index
	log.Info("loaded the saved ruleset", "file", f.File, "index", f.Index, "elements", len(d.Add))
	return false, nil
}

// trimCopy corrects a copy of the tables when there are no saved blocks to replace it. If the node never saved any, all elements go. If its
// files can't be read, trimCopy fails closed: the blocks stay, except for interface names and protected prefixes.
func trimCopy(ctx context.Context, o Options, kernel *nft.Kernel, neverSaved bool) error {
	present, err := kernel.Adopt(ctx)
	if err != nil {
		return fmt.Errorf("read the copy of the tables: %w", err)
	}
	var kept []enforce.Element
	if !neverSaved {
		kept = bootable(present.Elements, o.Guards, func(fsm.Kind) bool { return false })
	}
	if err := kernel.Apply(ctx, enforce.Delta{Add: kept, Remove: surplus(present, kept)}); err != nil {
		return fmt.Errorf("remove stale blocks: %w", err)
	}
	return nil
}

// surplus returns the elements in the kernel that are not wanted.
func surplus(present nft.Contents, wanted []enforce.Element) []enforce.Element {
	rest := maps.Clone(present.Elements)
	for _, e := range wanted {
		delete(rest, e)
	}
	return slices.Collect(maps.Keys(rest))
}

func loadLists(ctx context.Context, o Options, kernel *nft.Lists, done *Loaded) (none bool, err error) {
	log := o.Logger
	copied, err := kernel.Copied(ctx)
	if err != nil {
		return false, fmt.Errorf("look for a copy of the tables of lists: %w", err)
	}
	f, err := boot.ReadLists(o.Dir, o.Guards)
	none = errors.Is(err, boot.ErrNone)
	if none {
		f.Lists = &enforce.Lists{}
	} else if err != nil { // fail closed: a copy stays in force
		return false, fmt.Errorf("read the saved lists: %w", err)
	}
	if f.Damaged != nil {
		log.Error("the newest file of saved lists is damaged; the one before it is loaded", "file", f.File, "err", f.Damaged)
	}
	if f.Lists.Empty() && !copied {
		return none, nil
	}
	index := max(f.Lists.Index(), 1) // with 0, the next Load would take the tables for incomplete
	if err := kernel.Bring(ctx, nft.ListChange{Lists: f.Lists, Index: index, Remove: copied}); err != nil {
		return false, fmt.Errorf("load the saved lists: %w", err)
	}
	for range f.Lists.All() {
		done.Lists++
	}
	log.Info("loaded the saved lists", "file", f.File, "index", f.Lists.Index(), "prefixes", done.Lists)
	return none, nil
}

// bootable returns the elements to load after a reboot. It leaves out elements that name a guest's interface, because another guest may
// have an interface of that name now, except for outlastsReboot. It cuts out the protected prefixes. Blocks of a kind that this kernel does
// not support become drops.
func bootable(present map[enforce.Element]struct{}, guards []netip.Prefix, missing func(fsm.Kind) bool) []enforce.Element {
	kept := make(map[enforce.Element]struct{}, len(present))
	for e := range present {
		t, _ := e.Treatment.Terms()
		lacks := missing(t.Kind) || t.Kind == enforce.Page && missing(fsm.Redirect)
		switch {
		case e.Tap != "" && (!outlastsReboot(e, present) || t.Kind == enforce.Bridge):
			continue
		case lacks && (t.Kind == enforce.Page || e == enforce.Element{Treatment: e.Treatment}):
			continue // the element blocks nothing by itself: it creates a chain, or marks an address for the page of redirects
		case lacks:
			e.Treatment = enforce.Terms{Kind: fsm.Drop, Direction: t.Direction}.Treatment()
		}
		left, cut := e.Without(guards)
		if !cut {
			kept[e] = struct{}{}
		}
		for _, e := range left {
			kept[e] = struct{}{}
		}
	}
	return slices.SortedFunc(maps.Keys(kept), enforce.Element.Compare)
}

// outlastsReboot reports whether an element's tap belongs to the same VM after a reboot: it is a fixed tap, or is named after the number of
// a guest of Proxmox VE. Other hypervisors may use names of that form, but only such a guest has all its possible taps blocked.
func outlastsReboot(e enforce.Element, present map[enforce.Element]struct{}) bool {
	last := enforce.Element{Tap: idscope.LastProxmoxTap(e.Tap), Treatment: e.Treatment}
	_, hasLast := present[last]
	return fsm.FixedTap(e.Tap) || last.Tap != "" && hasLast
}
