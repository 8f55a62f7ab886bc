package nft

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
)

// declareBlocks returns the declaration of the tables for the sets in after. have is the declaration for the sets in before.
func declareBlocks(families tables, have ruleset, before, after map[setID]*liveSet) ruleset {
	r := have.clone()
	for id, s := range before {
		if after[id] == nil || after[id].name != s.name {
			delete(r[id.family].sets, s.name)
		}
	}
	for i, id := range sorted(maps.Keys(after)) {
		if t := r[id.family]; t.sets[after[id].name] == nil {
			t.sets[after[id].name] = id.base.spec(i+1, after[id].size)
		}
	}
	sets := listSets(after)
	for i, c := range chains(families) {
		if t := r[c.family]; c.needed == nil || c.needed(sets) {
			t.chains[c.name] = c.spec(i+1, sets)
		} else {
			delete(t.chains, c.name)
		}
	}
	return r
}

// noBlocks declares tables without chains, as the starting point for declareBlocks.
func noBlocks(families tables) ruleset {
	r := newTables(families)
	r[families.home()].sets[markerSet] = markerSpec()
	return r
}

// declareTreatments declares the chains of treatments in all tables that have them. They are declared separately because there can be
// thousands.
func declareTreatments(families tables, list []enforce.Treatment) ruleset {
	r := newTables(families)
	for i, t := range list {
		terms, _ := t.Terms()
		for _, f := range families.with(terms.Kind) {
			r[f].chains[string(t)] = &nftChain{place: i, rules: marshalRules(f, treatmentRules(f, terms))}
		}
	}
	return r
}

// treatments returns the treatments that have a chain in any of the tables.
func (r ruleset) treatments() []enforce.Treatment {
	found := make(map[enforce.Treatment]struct{})
	for _, t := range r {
		for name := range t.chains {
			if isTreatment(name) {
				found[enforce.Treatment(name)] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// with returns a ruleset that also has the chains of more.
func (r ruleset) with(more ruleset) ruleset {
	r = r.clone()
	for f, t := range more {
		maps.Copy(r[f].chains, t.chains)
	}
	return r
}

// spec declares the chain for these sets.
func (c chain) spec(place int, s setList) *nftChain {
	rules := marshalRules(c.family, c.list(c, s))
	return &nftChain{place: place, sort: c.sort, hook: c.hook, prio: c.priority, policy: policyAccept, rules: rules}
}

// spec declares a set of blocks. Each element counts what it drops. The sets of class anyClass drop nothing, so they have no counters.
func (b base) spec(place int, size uint32) *nftSet {
	s := newSet(b.kind.dataType())
	s.place, s.flags, s.size, s.counter = place, b.flags(), size, b.class != anyClass
	s.addresses = b.kind != kindTap
	return s
}

// onlyBlocks returns the part of the ruleset that belongs to blocks. It leaves out chains of single devices, the set of XDP programs, and
// chains and sets that other programs have added: these can't let blocked packets pass.
func (r ruleset) onlyBlocks(families tables) ruleset {
	ours := make(map[nameIn]bool)
	for _, c := range chains(families) {
		ours[nameIn{c.family, c.name}] = true
	}
	only := r.clone()
	only.distrustCopy(families)
	for f, t := range only {
		maps.DeleteFunc(t.chains, func(s string, _ *nftChain) bool { return !ours[nameIn{f, s}] && !isTreatment(s) })
		maps.DeleteFunc(t.sets, func(s string, _ *nftSet) bool { return !blockSet(s) })
	}
	return only
}

// isTreatment reports whether a chain belongs to a treatment.
func isTreatment(chain string) bool {
	t, ok := enforce.Treatment(chain).Terms()
	return ok && t.Chained()
}
