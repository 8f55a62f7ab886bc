package nft

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

const (
	// wholeCheck is the number of elements up to which Check reads everything, which takes some milliseconds.
	wholeCheck = 1_000
	// sweepChunk is how many elements Check asks for at a time. A change waits at most 2 ms for them.
	sweepChunk = 500
	// elementCost is the measured CPU time of asking for one element. On a busy host it takes longer but costs the same.
	elementCost = 4 * time.Microsecond
	// sweepRest is the pause after a check of all elements, as a multiple of its cost. It limits checks to a fiftieth of a core on hosts whose
	// rules change all the time.
	sweepRest = 50
)

// restAfter returns the pause after a check of n elements: 0.2 s for a thousand. It is computed from the cost, not from the time that a
// check took, which can be ten times as long on a busy host: tampering must be found just as soon there.
func restAfter(n int) time.Duration { return sweepRest * time.Duration(n) * elementCost }

// Check reports changes of our tables by other programs. If no other program has changed any rules since the last check, it returns at
// once. Otherwise it compares tables, chains, rules, sets and the log index, which takes about a millisecond, and asks for every element,
// which takes 4 us each. Changes go on while it reads the rules, and have their turn between elements.
//
// After a complete check there is a pause (see restAfter). Until it is over, Check asks for no elements, or for a sample if there are more
// than a thousand, a different one each time. With more than a thousand elements it never finds those that another program added. Check
// repairs nothing; Heal does. While a failed change waits to be repeated, Check reports nothing.
func (k *Kernel) Check(ctx context.Context) (Difference, error) {
	if k.resizeFailed.Load() {
		if err := k.Heal(ctx); err != nil {
			return Difference{}, err
		}
		k.resizeFailed.Store(false)
	}
	d, err := k.checkTables(ctx)
	if err != nil {
		return d, err
	}
	d.Problems, err = k.checkDevices(ctx, d.Problems)
	return d, err
}

func (k *Kernel) checkTables(ctx context.Context) (Difference, error) {
	d, l, err := k.checkRules(ctx)
	if err != nil || !d.None() || len(l.elements) == 0 {
		return d, err
	}
	for chunk := range slices.Chunk(l.elements, sweepChunk) {
		if err := k.checkElements(ctx, chunk, &d); err != nil {
			return Difference{}, err
		}
	}
	if !l.all {
		return d, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.rest = time.Now().Add(restAfter(len(l.elements)))
	if d.None() {
		k.verifiedAt = l.at
	}
	return d, nil
}

// pending is the work that checkRules leaves for checkElements.
type pending struct {
	elements []enforce.Element
	all      bool   // elements has all of them, not a sample
	at       moment // before the rules were read
}

// checkRules compares everything but the elements, and returns the elements that are still to be checked.
func (k *Kernel) checkRules(ctx context.Context) (d Difference, l pending, err error) {
	k.checker.mu.Lock()
	defer k.checker.mu.Unlock()
	d, r, err := k.beginCheck(ctx)
	if r == nil {
		return d, l, err
	}
	same := k.readBesideChanges(ctx, r)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.touched = nil
	switch {
	case !k.adopted || k.want != nil:
		return d, l, nil
	case !same: // our own changes may be the reason, so only a reading without any counts
		if d, err = k.compareAlone(ctx, r.whole); err != nil {
			return d, l, err
		}
	}
	if r.whole {
		k.rest = time.Now().Add(restAfter(len(k.shadow)))
	}
	switch {
	case !d.None():
	case r.whole:
		k.verifiedAt = r.at
	default:
		l = k.elementsToCheck(r.at)
	}
	return d, l, nil
}

// compareAlone compares the rules, and with whole the elements too. The caller holds mu.
func (k *Kernel) compareAlone(ctx context.Context, whole bool) (Difference, error) {
	if whole {
		return k.verify(ctx)
	}
	d, err := k.compare(ctx, ruleset.OnlyMarker, k.compareRules)
	if err != nil {
		return Difference{}, fmt.Errorf("check the kernel: %w", k.failed(err))
	}
	return d, nil
}

// elementsToCheck returns all elements, or during the rest a sample or none. The caller holds mu.
func (k *Kernel) elementsToCheck(at moment) pending {
	l := pending{at: at, all: !time.Now().Before(k.rest)}
	switch n := len(k.shadow); {
	case l.all:
		l.elements = slices.AppendSeq(make([]enforce.Element, 0, n), maps.Keys(k.shadow))
	case n > wholeCheck:
		for e := range k.shadow { // maps have a random order, so each sample is different; any sample shows that a set was emptied
			if l.elements = append(l.elements, e); len(l.elements) == sweepChunk {
				break
			}
		}
	}
	return l
}

// resize lets full sets grow, and deletes empty ones. After an error, a part of that may be in the kernel, so the next Apply or Check
// reads everything again.
func (k *Kernel) resize(ctx context.Context) error {
	err := k.growEarly(ctx)
	if err == nil {
		err = k.dropEmpty(ctx)
	}
	if err != nil {
		k.want = maps.Clone(k.shadow)
		k.resizeFailed.Store(true)
		return fmt.Errorf("resize sets: %w", k.failed(err))
	}
	return nil
}

// compareRules compares tables without the elements of their sets.
func (k *Kernel) compareRules(r ruleset.Ruleset) Difference {
	have := blocklayout.OnlyBlocks(r, k.families)
	want := k.tables.With(blocklayout.DeclareTreatments(k.families, blocklayout.TreatmentsOf(have)))
	return Difference{Index: r.Index(k.families), WantIndex: k.index, Problems: want.Problems(have)}
}

// checkElements asks for elements and adds missing ones to d.
func (k *Kernel) checkElements(ctx context.Context, list []enforce.Element, d *Difference) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted || k.want != nil {
		return nil
	}
	changes, direct := make([]blocklayout.Change, 0, len(list)), blocklayout.DirectOf(k.sets)
	for _, e := range list {
		if _, present := k.shadow[e]; !present {
			continue // removed meanwhile
		}
		c, err := k.locate(e)
		if err != nil {
			return err
		}
		if c.Base.Kind != nftset.Chain { // checkRules has compared its rules
			changes = append(changes, c)
		}
		if set, has := direct.AnyOf(c.Base, c.Key); has { // without its key there, the element is not in force
			changes = append(changes, blocklayout.Change{Element: e, Base: set, Key: c.Key})
		}
	}
	if _, err := k.connected(); err != nil {
		return fmt.Errorf("check the kernel: %w", err)
	}
	answers, err := k.wire.Get(ctx, k.opts.Table, k.queries(nil, changes, false))
	if err != nil {
		return fmt.Errorf("check the kernel: %w", k.failed(err))
	}
	for _, c := range changes {
		there := true
		for _, f := range k.families {
			if c.Base.In(f) {
				there = there && answers[0].Found && answers[0].Chain == c.Chain
				answers = answers[1:]
			}
		}
		if last := len(d.Missing) - 1; !there && (last < 0 || d.Missing[last] != c.Element) {
			d.Missing = append(d.Missing, c.Element)
		}
	}
	return nil
}

// Heal restores everything that Apply confirmed, whatever another program changed. Drops that are in force stay in force. After an error
// the next Heal or Apply continues.
func (k *Kernel) Heal(ctx context.Context) error {
	if err := k.healTables(ctx); err != nil {
		return err
	}
	if err := k.awaitXDP(ctx); err != nil {
		return fmt.Errorf("heal the kernel: %w", err)
	}
	return nil
}

func (k *Kernel) healTables(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted {
		return ErrNotAdopted
	}
	if k.want == nil {
		k.want = maps.Clone(k.shadow)
	}
	index := k.index
	if _, err := k.restore(ctx, index); err != nil {
		k.index = max(k.index, index) // a missing marker was read as 0
		return fmt.Errorf("heal the kernel: %w", k.failed(err))
	}
	k.want = nil
	if err := k.bringDevices(ctx, nil); err != nil {
		return fmt.Errorf("heal the kernel: %w", err)
	}
	return nil
}

// Difference is how the kernel differs from what it should hold.
type Difference struct {
	Missing, Unexpected []enforce.Element
	Index, WantIndex    uint64
	// Problems names tables, chains, rules and sets that are not as they should be.
	Problems []string
}

// None reports that there is no difference.
func (d Difference) None() bool {
	return len(d.Missing)+len(d.Unexpected)+len(d.Problems) == 0 && d.Index == d.WantIndex
}

// Verify reads everything back and compares it with what Apply confirmed. It changes nothing; Adopt, Apply and Heal repair. It takes about
// 2 us for each element.
func (k *Kernel) Verify(ctx context.Context) (Difference, error) {
	d, err := k.verifyTables(ctx)
	if err == nil {
		d.Problems, err = k.checkDevices(ctx, d.Problems)
	}
	return d, err
}

func (k *Kernel) verifyTables(ctx context.Context) (Difference, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted {
		return Difference{}, ErrNotAdopted
	}
	return k.verify(ctx)
}

func (k *Kernel) verify(ctx context.Context) (d Difference, err error) {
	err = k.retryOnce(ctx, func() (err error) {
		d, err = k.compare(ctx, nftset.BlockSet, k.compareAll)
		return err
	})
	if err != nil {
		return Difference{}, fmt.Errorf("verify the kernel: %w", err)
	}
	return d, nil
}

// compare reads the tables, passes them to the callback with, and returns its result. It reads the elements only of sets for which the
// callback elements returns true. It reads again only if there is a difference and any program has committed a transaction meanwhile. So
// our own transactions on other tables do not make it read again.
func (k *Kernel) compare(ctx context.Context, elements func(set string) bool,
	with func(ruleset.Ruleset) Difference) (d Difference, err error) {
	w, err := k.connected()
	if err != nil {
		return d, err
	}
	err = w.Read(ctx, k.families, k.opts.Table, elements, func(r ruleset.Ruleset) bool {
		d = with(r)
		return d.None()
	})
	return d, err
}

func (k *Kernel) compareAll(r ruleset.Ruleset) Difference {
	in := blocklayout.Inspect(k.families, r, k.newSize)
	want := k.want
	if want == nil {
		want = k.shadow
	}
	return Difference{
		Missing: missing(in.Elements, want), Unexpected: missing(want, in.Elements),
		Index: in.Index, WantIndex: k.index, Problems: in.Problems,
	}
}
