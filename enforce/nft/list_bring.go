package nft

import (
	"context"
	"errors"
	"fmt"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// ListChange is the argument of Lists.Bring.
type ListChange struct {
	Lists *enforce.Lists
	// Index is the log index to record in the kernel.
	Index uint64
	// Remove allows removing elements. Without it, elements are only added.
	Remove bool
}

// Bring makes the kernel drop what the lists say. It returns nil when everything is in force: every transaction was acknowledged, and
// samples of each were read back.
//
// A set that is full, or a large set of which more than half changes, is loaded as a new generation beside the old one, and the rules of
// all such sets switch in one transaction. In other sets additions come first and removals last. So addresses that both the old and the new
// content have are dropped at every moment.
//
// After an error the next call reads the kernel again. What it finds stays in force until the new content is complete.
//
// Afterwards Bring loads the same content into the table for devices. If the kernel refuses that, Bring returns no error, and Unenforced
// returns the devices with the reason.
func (k *Lists) Bring(ctx context.Context, c ListChange) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	err := k.bring(ctx, c)
	if k.spareDevices(ctx, err) {
		k.forget()
		err = k.bring(ctx, c)
	}
	if errors.Is(err, ErrBackwards) {
		return err
	}
	if err != nil {
		return fmt.Errorf("bring lists of index %d: %w", c.Index, k.lost(err))
	}
	if err := k.bringDevices(ctx, !c.Lists.Empty() && k.tables != nil, k.addDevices, k.dropDevices); err != nil {
		k.forget()
		return fmt.Errorf("lists %w", err)
	}
	return nil
}

func (k *Lists) bring(ctx context.Context, c ListChange) error {
	if err := k.known(ctx, c.Lists); err != nil {
		return err
	}
	if c.Index < k.marker.Index {
		return fmt.Errorf("bring index %d after %d: %w", c.Index, k.marker.Index, ErrBackwards)
	}
	deltas := k.deltas(c)
	p := k.planLists(deltas, c)
	if k.tables == nil && !k.damaged.Exists() && len(p.after) == 0 {
		// There are no tables, and none are needed.
		k.have, k.live = c.Lists, p.after
		return nil
	}
	if k.tables == nil {
		if err := k.repair(ctx); err != nil {
			return err
		}
	}
	if changesPrefixes(deltas) || len(k.legacy) > 0 {
		k.retireCoarse()
	}
	w := k.begin(ctx, p.after)
	if p.several {
		// Until the last transaction the marker has no hash, because the content is incomplete.
		w.SetMarker(k.marker.Index, listlayout.Marker{}.Note())
	}
	for _, b := range p.create {
		w.addListSet(b, p.after[b])
	}
	k.load(w, deltas, c.Lists)
	if w.err != nil {
		return w.err
	}
	rules := inForce(p.after, k.legacy)
	if c.Remove {
		rules = inForce(p.after, nil)
	}
	return k.switchRules(w, c, deltas, p, rules)
}

// switchRules switches the rules to the new sets, and then removes what the new content lacks.
func (k *Lists) switchRules(w *listWriter, c ListChange, deltas map[listlayout.Base]*listDelta, p listPlan, rules []listlayout.Set) error {
	want := listlayout.Declare(k.families, rules, k.coarse...)
	w.Replace(w.Create(k.tables, want), want)
	if c.Remove {
		for b, d := range deltas {
			if p.after[b] == nil {
				continue // the whole set is deleted
			}
			for _, key := range d.remove {
				w.put(w.remove, b, key)
			}
		}
		for _, s := range k.setAside(k.dropped(p)) {
			w.DeleteSet(s.Family, s.Name)
		}
	}
	for _, s := range k.unused {
		w.DeleteSet(s.Family, s.Name)
	}
	exact := c.Remove || len(k.legacy) == 0 && len(p.stale) == 0
	marker := listlayout.Marker{Index: c.Index}
	if exact {
		marker.Hash = c.Lists.Hash()
	}
	w.SetMarker(marker.Index, marker.Note())
	w.flush()
	if w.err != nil {
		return w.err
	}
	k.have, k.live, k.stale, k.marker, k.tables = c.Lists, p.after, p.stale, marker, want
	if k.unused = nil; c.Remove {
		k.legacy = nil
	}
	return nil
}

// dropped returns the sets that no rule looks into any more.
func (k *Lists) dropped(p listPlan) []ruleset.NameIn {
	var names []string
	for b, s := range k.live {
		if now := p.after[b]; now == nil || now.Name != s.Name {
			names = append(names, s.Name)
		}
	}
	for _, s := range k.legacy {
		names = append(names, s.Name)
	}
	var sets []ruleset.NameIn
	for _, name := range names {
		for _, f := range k.families {
			sets = append(sets, ruleset.NameIn{Family: f, Name: name})
		}
	}
	return sets
}

// load adds new elements to sets that stay, and all elements to new generations.
func (k *Lists) load(w *listWriter, deltas map[listlayout.Base]*listDelta, l *enforce.Lists) {
	anew := false
	for b, d := range deltas {
		anew = anew || d.anew
		for _, key := range d.add {
			w.put(w.add, b, key)
		}
	}
	if !anew {
		return
	}
	for e := range eachOnce(l) { // repeats could fill a transaction that then changes nothing
		b, key := listlayout.KeyOf(e)
		if d := deltas[b]; d != nil && d.anew && w.sets[b] != nil {
			w.put(w.add, b, key)
		}
		if w.err != nil {
			return
		}
	}
}

// repair corrects the tables for the sets in force, in one transaction. What any table still drops stays dropped while the others are
// loaded again.
func (k *Lists) repair(ctx context.Context) error {
	in := k.damaged
	k.retireCoarse()
	w := k.begin(ctx, k.live)
	// All rules are deleted first, because sets with rules can't be replaced. They come back in the same transaction.
	for f, t := range in.Tables {
		for name, c := range t.Chains {
			w.FlushRules(f, name)
			c.Rules = nil
		}
	}
	for _, s := range in.Wrong {
		w.DeleteSet(s.Family, s.Name)
	}
	want := listlayout.Declare(k.families, inForce(k.live, k.legacy))
	for _, s := range in.Lacking { // these sets stay empty: new content goes into new sets
		b, _, _ := listlayout.ParseName(s.Name)
		want[s.Family].Sets[s.Name] = b.Spec(1)
	}
	w.Replace(w.Create(in.Tables, want), want)
	for _, s := range in.Lacking {
		delete(want[s.Family].Sets, s.Name)
	}
	marker := listlayout.Marker{Index: k.marker.Index} // without a hash, because sets that were missing are empty now
	w.SetMarker(marker.Index, marker.Note())
	w.flush()
	if w.err == nil {
		k.tables, k.damaged, k.marker = want, listlayout.Found{}, marker
	}
	return w.err
}
