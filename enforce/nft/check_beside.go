package nft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// reading describes a reading of the tables during which changes go on. It can take long, because the kernel lists the chains of all
// programs' tables, and it follows each of their transactions.
type reading struct {
	at       moment // before it
	index    uint64 // that the kernel enforced before it
	families ruleset.Families
	whole    bool // it includes the elements
}

// beginCheck returns the reading that a check needs, or nil and the check's result. The caller holds only checker.mu.
func (k *Kernel) beginCheck(ctx context.Context) (d Difference, r *reading, err error) {
	k.mu.Lock()
	adopted := k.adopted
	k.mu.Unlock()
	if !adopted {
		return d, r, nil
	}
	at, err := k.checker.now(ctx)
	if err != nil {
		return d, r, fmt.Errorf("check the kernel: %w", k.checker.failed(err))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.want != nil:
	case len(k.repaired) > 0:
		d.Problems, k.repaired = k.repaired, nil
	case k.verifiedAt.undisturbed(at):
		err = k.resize(ctx)
	default:
		whole := len(k.shadow) <= wholeCheck && !time.Now().Before(k.rest)
		r = &reading{at: at, index: k.index, families: slices.Clone(k.families), whole: whole}
		k.touched = make(map[enforce.Element]bool)
	}
	return d, r, err
}

// readBesideChanges reports whether it has found the tables as they should be. The caller holds only checker.mu.
func (k *Kernel) readBesideChanges(ctx context.Context, r *reading) (same bool) {
	elements := ruleset.OnlyMarker
	if r.whole {
		elements = nftset.BlockSet
	}
	err := k.checker.wire.Read(ctx, r.families, k.opts.Table, elements, func(found ruleset.Ruleset) bool {
		same = k.explains(r, found)
		return same
	})
	if err != nil { // a change may have deleted the set that was being read. Other errors will come again
		_ = k.checker.failed(err)
		return false
	}
	return same
}

// explains reports whether our own changes during a reading explain all that differs in its result.
func (k *Kernel) explains(r *reading, found ruleset.Ruleset) bool {
	var in blocklayout.Inspection
	if r.whole {
		in = blocklayout.Inspect(r.families, found, k.newSize)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if index := found.Index(r.families); k.want != nil || !slices.Equal(r.families, k.families) || index < r.index || index > k.index {
		return false
	}
	if !r.whole {
		return len(k.compareRules(found).Problems) == 0
	}
	differing := append(missing(in.Elements, k.shadow), missing(k.shadow, in.Elements)...)
	return len(in.Problems) == 0 && !slices.ContainsFunc(differing, func(e enforce.Element) bool { return !k.touched[e] })
}
