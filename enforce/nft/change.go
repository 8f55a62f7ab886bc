package nft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
)

// Apply changes the kernel by the delta. It returns nil only after it has read back every element of the delta and the log index. It is
// idempotent. A delta of up to Options.ChunkElements is one transaction. A larger one takes several: additions come first, and the log
// index comes with the last.
//
// After an error it opens a new connection, reads everything, and restores all that the kernel should contain, which also undoes changes by
// other programs. It returns an error only if that fails, too. Then a part of the delta may be in force, and the next Apply continues from
// there: the caller may repeat the delta, send the next one, or call Adopt.
//
// Apply waits for the kernel's lock on interfaces only if it must change an XDP program.
func (k *Kernel) Apply(ctx context.Context, d enforce.Delta) error {
	xdpDue, err := k.applyToTables(ctx, d)
	if err != nil || !xdpDue {
		return err
	}
	return k.awaitXDP(ctx)
}

// applyToTables is Apply without the XDP programs. It reports whether these may have to change.
func (k *Kernel) applyToTables(ctx context.Context, d enforce.Delta) (xdpDue bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	restored, err := k.apply(ctx, d)
	switch {
	case err != nil:
		return false, err
	case restored: // the chains of devices may have gone with their table
		return true, k.bringDevices(ctx, nil)
	case slices.ContainsFunc(d.Add, k.xdp.concerns), slices.ContainsFunc(d.Remove, k.xdp.concerns):
		k.xdp.due = true
		return true, nil
	}
	return false, nil
}

// apply changes the tables as Apply describes, and reports whether it had to restore everything.
func (k *Kernel) apply(ctx context.Context, d enforce.Delta) (restored bool, err error) {
	if !k.adopted {
		return false, ErrNotAdopted
	}
	if d.Index < k.index {
		return false, fmt.Errorf("apply index %d after %d: %w", d.Index, k.index, ErrBackwards)
	}
	for _, list := range [][]enforce.Element{d.Add, d.Remove} {
		for _, e := range list {
			if _, _, err := nftset.KeyOf(e); err != nil {
				return false, err
			}
		}
	}
	if k.want == nil {
		err = k.change(ctx, d.Index, d.Add, d.Remove)
		if err == nil {
			return false, nil
		}
		err = k.failed(err)
		k.want = maps.Clone(k.shadow)
		k.opts.Logger.WarnContext(ctx, "an nftables change failed, reading everything again", "index", d.Index, "error", err)
	}
	for _, e := range d.Add {
		k.want[e] = struct{}{}
	}
	for _, e := range d.Remove {
		delete(k.want, e)
	}
	intact, failed := k.restore(ctx, d.Index)
	if failed != nil {
		return false, fmt.Errorf("apply index %d: %w", d.Index, errors.Join(err, k.failed(failed)))
	}
	k.want = nil
	if !intact {
		k.repaired = []string{"a change met tables that were not as they had been left"}
	}
	return true, nil
}

// restore makes the kernel contain exactly k.want. intact reports whether the tables were as the last change left them.
func (k *Kernel) restore(ctx context.Context, index uint64) (intact bool, err error) {
	intact, err = k.load(ctx)
	if err != nil {
		return false, err
	}
	if index < k.index {
		return false, ErrBackwards
	}
	return intact, k.change(ctx, index, missing(k.shadow, k.want), missing(k.want, k.shadow))
}

// missing returns the wanted elements that are not in have.
func missing(have, want map[enforce.Element]struct{}) (list []enforce.Element) {
	for e := range want {
		if _, ok := have[e]; !ok {
			list = append(list, e)
		}
	}
	return list
}

// locate returns the location of an element. An element of a verdict map that the kernel does not contain gets the first slot (see
// nftset.Base).
func (k *Kernel) locate(e enforce.Element) (blocklayout.Change, error) {
	b, key, err := nftset.KeyOf(e)
	c := blocklayout.Change{Element: e, Base: b, Key: key}
	if err != nil || !b.Chained() {
		return c, err
	}
	c.Chain = string(e.Treatment)
	if _, present := k.shadow[e]; present {
		for k.jumps[c.Place()] != e.Treatment {
			if c.Base.Slot == math.MaxUint16 {
				return c, fmt.Errorf("element %v is in the kernel, and in no slot", e)
			}
			c.Base.Slot++
		}
	}
	return c, nil
}

// locateAll returns the locations of the elements to add, in free slots, and of those to remove. Chains are added first and removed last,
// because elements refer to them.
func (k *Kernel) locateAll(add, remove []enforce.Element) (adding, removing []blocklayout.Change, err error) {
	taken := make(map[nftset.Place]bool)
	adding = make([]blocklayout.Change, 0, len(add))
	for _, e := range add {
		c, err := k.locate(e)
		if err != nil {
			return nil, nil, err
		}
		if _, present := k.shadow[e]; c.Chain != "" && !present {
			for k.jumps[c.Place()] != "" || taken[c.Place()] {
				c.Base.Slot++
			}
			taken[c.Place()] = true
		}
		adding = append(adding, c)
	}
	for _, e := range remove {
		c, err := k.locate(e)
		if err != nil {
			return nil, nil, err
		}
		// An element that is not in the kernel has no slot. The first slot may have another element.
		if _, present := k.shadow[e]; c.Chain == "" || present {
			removing = append(removing, c)
		}
	}
	chainsLast := func(a, b blocklayout.Change) int { return cmp.Compare(a.Base.Kind, b.Base.Kind) }
	slices.SortStableFunc(removing, chainsLast)
	slices.SortStableFunc(adding, func(a, b blocklayout.Change) int { return chainsLast(b, a) })
	return adding, removing, nil
}

// change adds the elements that the kernel lacks and removes those that it has, reads all of them back, and records the result.
func (k *Kernel) change(ctx context.Context, index uint64, addElements, removeElements []enforce.Element) error {
	if _, err := k.connected(); err != nil {
		return err
	}
	add, remove, err := k.locateAll(addElements, removeElements)
	if err != nil {
		return err
	}
	// The kernel refuses a transaction that deletes a missing element.
	adding, removing := k.changesOf(add, false), k.changesOf(remove, true)
	// A set that grows may no longer be copied for the first look, so the copies are planned afterwards.
	if err := k.grow(ctx, k.plan(adding, nil).grow); err != nil {
		return err
	}
	anyAdded, anyRemoved, differences := k.any.Changes(blocklayout.DirectOf(k.sets), adding, removing)
	p := k.plan(slices.Concat(anyAdded, adding), slices.Concat(removing, anyRemoved)) // the first look gains keys first and loses them last
	if err := k.grow(ctx, p.grow); err != nil {
		return err
	}
	if err := k.write(ctx, p, index); err != nil {
		return err
	}
	if err := k.readBack(ctx, index, append(add, anyAdded...), append(remove, anyRemoved...)); err != nil {
		return err
	}
	k.record(p, index)
	k.any.Add(differences)
	return nil
}

// changesOf returns the changes whose elements the kernel has (present) or lacks (!present).
func (k *Kernel) changesOf(list []blocklayout.Change, present bool) []blocklayout.Change {
	some := make([]blocklayout.Change, 0, len(list))
	for _, c := range list {
		if _, ok := k.shadow[c.Element]; ok == present {
			some = append(some, c)
		}
	}
	return some
}

// plan lists changes of elements, and the changes of sets that they require.
type plan struct {
	add, remove []blocklayout.Change
	grow        map[nftset.ID]int // sets that are full, with the number of elements that they will have
	create      map[nftset.ID]int // sets that get their first elements, with the number of these
	drop        []nftset.ID       // sets that lose their last element
}

func (k *Kernel) plan(add, remove []blocklayout.Change) plan {
	p := plan{add: add, remove: remove, grow: make(map[nftset.ID]int), create: make(map[nftset.ID]int)}
	more, fewer := countChanges(add), countChanges(remove)
	for b, n := range more {
		for _, f := range k.families {
			id := nftset.ID{Family: f, Base: b}
			switch s := k.sets[id]; {
			case !b.In(f):
			case s == nil:
				p.create[id] = n
			case uint64(s.Count+n) > uint64(s.Size):
				p.grow[id] = s.Count + n
			}
		}
	}
	for b, n := range fewer {
		for _, f := range k.families {
			id := nftset.ID{Family: f, Base: b}
			if s := k.sets[id]; s != nil && b.Transient() && s.Count+more[b]-n <= 0 {
				p.drop = append(p.drop, id)
			}
		}
	}
	return p
}

func countChanges(list []blocklayout.Change) map[nftset.Base]int {
	n := make(map[nftset.Base]int)
	for _, c := range list {
		if c.Base.Kind != nftset.Chain {
			n[c.Base]++
		}
	}
	return n
}

// record updates the copy of the kernel's elements after a change was read back.
func (k *Kernel) record(p plan, index uint64) {
	now := time.Now()
	count := func(c blocklayout.Change, by int) {
		if k.touched != nil {
			k.touched[c.Element] = true
		}
		for _, f := range k.families {
			if s := k.sets[nftset.ID{Family: f, Base: c.Base}]; s != nil && c.Base.In(f) {
				s.Count += by
				s.Changed = now
			}
		}
	}
	for _, c := range p.add {
		if c.Base.Class == nftset.AnyClass {
			count(c, 1)
		} else if _, ok := k.shadow[c.Element]; !ok {
			k.shadow[c.Element] = struct{}{}
			if c.Chain != "" {
				k.jumps[c.Place()] = c.Element.Treatment
			}
			count(c, 1)
		}
	}
	for _, c := range p.remove {
		if c.Base.Class == nftset.AnyClass {
			count(c, -1)
		} else if _, ok := k.shadow[c.Element]; ok {
			delete(k.shadow, c.Element)
			if c.Chain != "" {
				delete(k.jumps, c.Place())
			}
			count(c, -1)
		}
	}
	k.index, k.used = index, now
	if rest := k.used.Add(restAfter(len(p.add))); rest.After(k.rest) {
		k.rest = rest // the kernel was asked for all of these just now
	}
}
