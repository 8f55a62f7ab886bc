package nft

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// write commits a plan, in a single transaction if it is small enough.
func (k *Kernel) write(ctx context.Context, p plan, index uint64) error {
	with, after, want := k.sets, k.sets, k.tables // the sets while elements are added, those at the end, and the declared tables
	if len(p.create)+len(p.drop) > 0 {
		with = maps.Clone(k.sets)
		for id, n := range p.create {
			with[id] = &nftset.Live{Name: id.Base.Name(1), Generation: 1, Size: nftset.Fit(k.newSize(id.Base), n)}
		}
		after = maps.Clone(with)
		for _, id := range p.drop {
			delete(after, id)
		}
		want = declareBlocks(k.families, k.tables, k.sets, with)
	}
	b := k.writer()
	have := want
	if len(p.create) > 0 {
		have = b.Create(k.tables, want)
		if len(p.add)+len(p.remove) > k.opts.ChunkElements {
			b.Replace(have, want) // otherwise a transaction could delete elements from other sets before any rule uses the new sets
			have = want
		}
	}
	room := k.opts.ChunkElements
	var unused []enforce.Treatment
	for _, part := range []struct {
		list []change
		gone bool
	}{{p.add, false}, {p.remove, true}} {
		for list := part.list; len(list) > 0; {
			if room == 0 {
				// commitSure requires that the transaction changes something. It does: each added element was missing, and each deleted one was
				// present.
				if err := k.commitSure(ctx, &b.Batch); err != nil {
					return err
				}
				b, room = k.writer(), k.opts.ChunkElements
			}
			n := min(len(list), room)
			g := make(nftset.Grouped)
			var treatments []enforce.Treatment
			for _, c := range list[:n] {
				if c.base.Kind == nftset.Chain {
					treatments = append(treatments, c.element.Treatment)
				} else {
					g.Put(k.families, c.base, nfnetlink.Element{Key: c.key, Chain: c.chain})
				}
			}
			if part.gone {
				unused = append(unused, treatments...)
				k.deleteElements(b, g, with, after)
			} else {
				if len(treatments) > 0 {
					b.Create(ruleset.New(k.families), declareTreatments(k.families, treatments))
				}
				for id, elements := range g {
					b.AddElements(ruleset.Families{id.Family}, with[id].Name, id.Base.KeyLen(), elements)
				}
			}
			list, room = list[n:], room-n
		}
	}
	if len(p.drop) > 0 {
		want = declareBlocks(k.families, want, with, after)
	}
	if len(p.create)+len(p.drop) > 0 {
		b.Replace(have, want)
	}
	if len(unused) > 0 {
		b.Replace(declareTreatments(k.families, unused), ruleset.New(k.families))
	}
	commit := k.commit
	if index != k.index {
		b.SetMarker(index, "")
		commit = k.commitSure
	}
	if err := commit(ctx, &b.Batch); err != nil {
		return err
	}
	k.sets, k.tables = after, want
	return nil
}

// DeleteElements deletes elements from sets that stay. Other elements are deleted together with their set, except for those with a chain: a
// chain can only be deleted when no element refers to it.
func (k *Kernel) deleteElements(b *ruleset.Writer, g nftset.Grouped, with, after map[nftset.ID]*nftset.Live) {
	for id, elements := range g {
		if after[id] != nil || id.Base.Chained() {
			b.DeleteElements(ruleset.Families{id.Family}, with[id].Name, id.Base.KeyLen(), elements)
		}
	}
}

// readBack asks the kernel for every element of a change, and for the log index unless it is 0.
func (k *Kernel) readBack(ctx context.Context, index uint64, add, remove []change) error {
	queries := k.queries(k.queries(nil, add, false), remove, true)
	if index != 0 {
		marker := ruleset.MarkerKey(index)
		queries = append(queries, nfnetlink.Query{Family: k.families.Home(), Set: ruleset.MarkerSet, Key: marker[:8]})
	}
	if err := k.confirm(ctx, queries); err != nil {
		return err
	}
	if err := k.readBackChains(ctx, add, true); err != nil {
		return err
	}
	return k.readBackChains(ctx, remove, false)
}

// readBackChains returns an error unless the chains of the treatments in list are as declared (want) or have no rules (!want).
func (k *Kernel) readBackChains(ctx context.Context, list []change, want bool) error {
	for _, c := range list {
		if c.base.Kind != nftset.Chain {
			continue
		}
		for f, t := range declareTreatments(k.families, []enforce.Treatment{c.element.Treatment}) {
			for name, chain := range t.Chains {
				got, err := k.wire.ReadChain(ctx, f, k.opts.Table, name)
				if err != nil {
					return err
				}
				if want && !got.SameRules(chain) || !want && len(got.Rules) > 0 {
					return fmt.Errorf("read back: chain %s %s has %d rules that are not as they should be", f, name, len(got.Rules))
				}
			}
		}
	}
	return nil
}

// queries appends, for each change, a query for each set that holds the element, or held it before it was deleted (gone).
func (k *Kernel) queries(list []nfnetlink.Query, changes []change, gone bool) []nfnetlink.Query {
	list = slices.Grow(list, len(changes)*len(k.families))
	for i := range changes {
		c := &changes[i]
		for _, f := range k.families {
			if c.base.Kind == nftset.Chain || !c.base.In(f) {
				continue
			}
			q := nfnetlink.Query{Family: f, Set: c.base.Name(1), Key: c.key[:c.base.KeyLen()], Gone: gone, Chain: c.chain}
			if s := k.sets[nftset.ID{Family: f, Base: c.base}]; s != nil {
				q.Set = s.Name
			}
			list = append(list, q)
		}
	}
	return list
}

// repair corrects the tables as an inspection requires: first all additions, then, in one transaction, the new rules and the deletion of
// what these no longer need. commit is k.commit or k.commitSure.
func (k *Kernel) repair(ctx context.Context, in inspection, commit committer) error {
	b := &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: in.families}
	have := b.Create(in.have, in.want)
	if err := commit(ctx, &b.Batch); err != nil {
		return err
	}
	for id, list := range in.lacking {
		if err := k.loadSet(ctx, id, in.sets[id].Name, list, commit); err != nil {
			return fmt.Errorf("load set %s %s: %w", id.Family, in.sets[id].Name, err)
		}
	}
	b = &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: in.families}
	b.Replace(have, in.want)
	for _, j := range in.junk {
		if in.sets[j.id] != nil && in.sets[j.id].Name == j.set { // otherwise they are deleted with their set
			b.DeleteElements(ruleset.Families{j.id.Family}, j.set, j.id.Base.KeyLen(), j.elements)
		}
	}
	return commit(ctx, &b.Batch)
}

// loadSet adds elements to one set, in several transactions if there are many, and reads them back.
func (k *Kernel) loadSet(ctx context.Context, id nftset.ID, set string, list []nfnetlink.Element, commit committer) error {
	queries := make([]nfnetlink.Query, len(list))
	for i := range list {
		queries[i] = nfnetlink.Query{Family: id.Family, Set: set, Key: list[i].Key[:id.Base.KeyLen()], Chain: list[i].Chain}
	}
	for chunk := range slices.Chunk(list, k.opts.ChunkElements) {
		b := k.writer()
		b.AddElements(ruleset.Families{id.Family}, set, id.Base.KeyLen(), chunk)
		if err := commit(ctx, &b.Batch); err != nil {
			return err
		}
	}
	return k.confirm(ctx, queries)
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
		if s.Count > int(s.Size)/4*3 {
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
		s := &nftset.Live{Generation: old.Generation + 1, Size: nftset.Fit(max(old.Size, k.grownSize(id.Base)), n), Count: old.Count}
		s.Name = id.Base.Name(s.Generation)
		bigger[id] = s
		k.opts.Logger.InfoContext(ctx, "an nftables set grows", "family", id.Family, "set", s.Name, "size", s.Size)
		if err := k.wire.Elements(ctx, id.Family, k.opts.Table, old.Name,
			func(e nfnetlink.Element) { elements[id] = append(elements[id], e) }); err != nil {
			return err
		}
	}
	want := declareBlocks(k.families, k.tables, k.sets, bigger)
	in := inspection{families: k.families, have: k.tables, want: want, sets: bigger, lacking: elements}
	// commitSure is allowed: each transaction creates, fills or deletes a set, and the copies are read back.
	if err := k.repair(ctx, in, k.commitSure); err != nil {
		return err
	}
	before := directOf(k.sets)
	k.sets, k.tables = bigger, want
	return k.dropCopies(ctx, before)
}
