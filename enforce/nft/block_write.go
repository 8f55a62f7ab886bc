package nft

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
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
			with[id] = &nftset.Live{Name: id.Base.Name(1), Generation: 1, Size: k.sizeFor(id.Base, n)}
		}
		after = maps.Clone(with)
		for _, id := range p.drop {
			delete(after, id)
		}
		want = blocklayout.Declare(k.families, k.tables, k.sets, with)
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
		list []blocklayout.Change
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
				if c.Base.Kind == nftset.Chain {
					treatments = append(treatments, c.Element.Treatment)
				} else {
					g.Put(k.families, c.Base, nfnetlink.Element{Key: c.Key, Chain: c.Chain})
				}
			}
			if part.gone {
				unused = append(unused, treatments...)
				k.deleteElements(b, g, with, after)
			} else {
				if len(treatments) > 0 {
					b.Create(ruleset.New(k.families), blocklayout.DeclareTreatments(k.families, treatments))
				}
				for id, elements := range g {
					b.AddElements(ruleset.Families{id.Family}, with[id].Name, id.Base.KeyLen(), elements)
				}
			}
			list, room = list[n:], room-n
		}
	}
	if len(p.drop) > 0 {
		want = blocklayout.Declare(k.families, want, with, after)
	}
	if len(p.create)+len(p.drop) > 0 {
		b.Replace(have, want)
	}
	if len(unused) > 0 {
		b.Replace(blocklayout.DeclareTreatments(k.families, unused), ruleset.New(k.families))
	}
	commit := k.commit
	if len(p.add) > 0 { // also without a new index, as for a VM that has started
		commit = k.commitSure
	}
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

// deleteElements deletes elements from sets that stay. Other elements are deleted together with their set, except for those with a chain: a
// chain can only be deleted when no element refers to it.
func (k *Kernel) deleteElements(b *ruleset.Writer, g nftset.Grouped, with, after map[nftset.ID]*nftset.Live) {
	for id, elements := range g {
		if after[id] != nil || id.Base.Chained() {
			b.DeleteElements(ruleset.Families{id.Family}, with[id].Name, id.Base.KeyLen(), elements)
		}
	}
}

// readBack asks the kernel for every element of a change, and for the log index unless it is 0.
func (k *Kernel) readBack(ctx context.Context, index uint64, add, remove []blocklayout.Change) error {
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
func (k *Kernel) readBackChains(ctx context.Context, list []blocklayout.Change, want bool) error {
	for _, c := range list {
		if c.Base.Kind != nftset.Chain {
			continue
		}
		for f, t := range blocklayout.DeclareTreatments(k.families, []enforce.Treatment{c.Element.Treatment}) {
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

// queries appends, for each change, a query for each set that contains the element, or contained it before it was deleted (gone).
func (k *Kernel) queries(list []nfnetlink.Query, changes []blocklayout.Change, gone bool) []nfnetlink.Query {
	list = slices.Grow(list, len(changes)*len(k.families))
	for i := range changes {
		c := &changes[i]
		for _, f := range k.families {
			if c.Base.Kind == nftset.Chain || !c.Base.In(f) {
				continue
			}
			q := nfnetlink.Query{Family: f, Key: c.Key[:c.Base.KeyLen()], Gone: gone, Chain: c.Chain}
			if s := k.sets[nftset.ID{Family: f, Base: c.Base}]; s != nil {
				q.Set = s.Name
			} else {
				q.Set = c.Base.Name(1)
			}
			list = append(list, q)
		}
	}
	return list
}

// repair corrects the tables as an inspection requires: first all additions, then, in one transaction, the new rules and the deletion of
// what these no longer need. commit is k.commit or k.commitSure.
func (k *Kernel) repair(ctx context.Context, in blocklayout.Inspection, commit committer) error {
	b := &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: in.Families}
	have := b.Create(in.Have, in.Want)
	if err := commit(ctx, &b.Batch); err != nil {
		return err
	}
	for id, list := range in.Lacking {
		if err := k.loadSet(ctx, id, in.Sets[id].Name, list, commit); err != nil {
			return fmt.Errorf("load set %s %s: %w", id.Family, in.Sets[id].Name, err)
		}
	}
	b = &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: in.Families}
	b.Replace(have, in.Want)
	for _, j := range in.Junk {
		if in.Sets[j.ID] != nil && in.Sets[j.ID].Name == j.Set { // otherwise they are deleted with their set
			b.DeleteElements(ruleset.Families{j.ID.Family}, j.Set, j.ID.Base.KeyLen(), j.Elements)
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
