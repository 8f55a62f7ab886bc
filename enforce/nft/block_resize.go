package nft

import (
	"context"
	"maps"
	"time"

	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
)

// newSize returns the size of a new set with few elements. Most sets are tiny at first, so that the first growth has little to copy: all
// sets of a kind of block fill up at the same time, and urgent blocks wait meanwhile.
func (k *Kernel) newSize(b nftset.Base) uint32 {
	if b.Kind == nftset.Tap || b.Class != "" {
		return k.opts.TapSize
	}
	return min(nftset.FirstSize, k.grownSize(b, 0))
}

// sizeFor returns the size of a new set for n elements.
func (k *Kernel) sizeFor(b nftset.Base, n int) uint32 {
	if size := k.newSize(b); n <= int(size) {
		return size
	}
	return nftset.Fit(min(nftset.FirstSize, k.grownSize(b, 0)), n)
}

// grownSize returns the least size of a set that replaces a full one of the size old.
func (k *Kernel) grownSize(b nftset.Base, old uint32) uint32 {
	switch {
	case b.Masked():
		return k.opts.MaskedSize
	case b.Kind == nftset.Tap, b.Class == "", old >= nftset.FirstSize: // on Proxmox VE, each blocked VM has 32 taps
		return k.opts.ExactSize
	default:
		return min(nftset.FirstSize, k.opts.ExactSize)
	}
}

// growEarly replaces sets that are nearly full by larger ones when nothing has changed for a second. Otherwise a block that meets a full
// set would have to wait until all elements are copied, which took 0.7 s for the first 24,576.
func (k *Kernel) growEarly(ctx context.Context) error {
	const quiet = time.Second
	if time.Since(k.used) < quiet {
		return nil
	}
	need := make(map[nftset.ID]int)
	for id, s := range k.sets {
		nearlyFull := s.Count > int(s.Size)/4*3
		if nearlyFull || s.Size < k.sizeFor(id.Base, s.Count) { // a repair may have made it smaller
			need[id] = int(s.Size) + 1
		}
	}
	return k.grow(ctx, need)
}

// grow replaces full sets by larger ones with at least the sizes in need. The old sets stay in force until the rules switch to the new ones
// in one transaction. Counters are copied; packets that are dropped between the copy and the switch are not counted.
func (k *Kernel) grow(ctx context.Context, need map[nftset.ID]int) error {
	if len(need) == 0 {
		return nil
	}
	bigger, elements := maps.Clone(k.sets), make(nftset.Grouped)
	for id, n := range need {
		old := k.sets[id]
		size := nftset.Fit(max(old.Size, k.grownSize(id.Base, old.Size)), n)
		s := &nftset.Live{Generation: old.Generation + 1, Size: size, Count: old.Count}
		s.Name = id.Base.Name(s.Generation)
		bigger[id] = s
		k.opts.Logger.InfoContext(ctx, "an nftables set grows", "family", id.Family, "set", s.Name, "size", s.Size)
		if err := k.wire.Elements(ctx, id.Family, k.opts.Table, old.Name,
			func(e nfnetlink.Element) { elements[id] = append(elements[id], e) }); err != nil {
			return err
		}
	}
	want := blocklayout.Declare(k.families, k.tables, k.sets, bigger)
	in := blocklayout.Inspection{Families: k.families, Have: k.tables, Want: want, Sets: bigger, Lacking: elements}
	// commitSure is allowed: each transaction creates, fills or deletes a set, and the copies are read back.
	if err := k.repair(ctx, in, k.commitSure); err != nil {
		return err
	}
	before := blocklayout.DirectOf(k.sets)
	k.sets, k.tables = bigger, want
	return k.dropCopies(ctx, before)
}

const keepEmptyFor = time.Minute

// dropEmpty deletes the sets that were kept empty, once keepEmptyFor has passed.
func (k *Kernel) dropEmpty(ctx context.Context) error {
	var p plan
	now := time.Now()
	for id, s := range k.sets {
		if id.Base.KeptEmpty() && s.Count == 0 && now.Sub(s.Changed) > keepEmptyFor {
			p.drop = append(p.drop, id)
		}
	}
	if len(p.drop) == 0 {
		return nil
	}
	return k.write(ctx, p, k.index)
}

// dropCopies deletes the copied keys of sets that the first look reads directly now, and did not before.
func (k *Kernel) dropCopies(ctx context.Context, before blocklayout.DirectSets) error {
	direct := blocklayout.DirectOf(k.sets)
	if len(direct) == len(before) {
		return nil
	}
	var list []blocklayout.Change
	for e := range k.shadow {
		if b, key, err := nftset.KeyOf(e); err == nil && direct[b] {
			list = append(list, blocklayout.Change{Element: e, Base: b, Key: key})
		}
	}
	_, removed, differences := k.any.Changes(before, nil, list)
	p := k.plan(nil, removed)
	if err := k.write(ctx, p, k.index); err != nil {
		return err
	}
	k.record(p, k.index)
	k.any.Add(differences)
	return nil
}
