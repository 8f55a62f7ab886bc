package nft

import (
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// declareBlocks returns the declaration of the tables for the sets in after. have is the declaration for the sets in before.
func declareBlocks(families ruleset.Families, have ruleset.Ruleset, before, after map[setID]*liveSet) ruleset.Ruleset {
	r := have.Clone()
	for id, s := range before {
		if after[id] == nil || after[id].name != s.name {
			delete(r[id.family].Sets, s.name)
		}
	}
	for i, id := range sorted(maps.Keys(after)) {
		if t := r[id.family]; t.Sets[after[id].name] == nil {
			t.Sets[after[id].name] = id.base.spec(i+1, after[id].size)
		}
	}
	sets := listSets(after)
	for i, c := range chains(families) {
		if t := r[c.family]; c.needed == nil || c.needed(sets) {
			t.Chains[c.name] = c.spec(i+1, sets)
		} else {
			delete(t.Chains, c.name)
		}
	}
	return r
}

// noBlocks declares tables without chains, as the starting point for declareBlocks.
func noBlocks(families ruleset.Families) ruleset.Ruleset {
	r := ruleset.New(families)
	r[families.Home()].Sets[ruleset.MarkerSet] = ruleset.MarkerSpec()
	return r
}

// declareTreatments declares the chains of treatments in all tables that have them. They are declared separately because there can be
// thousands.
func declareTreatments(families ruleset.Families, list []enforce.Treatment) ruleset.Ruleset {
	r := ruleset.New(families)
	for i, t := range list {
		terms, _ := t.Terms()
		for _, f := range families.With(terms.Kind) {
			r[f].Chains[string(t)] = &ruleset.Chain{Place: i, Rules: ruleset.MarshalRules(f, treatmentRules(f, terms))}
		}
	}
	return r
}

// treatmentsOf returns the treatments that have a chain in any of the tables.
func treatmentsOf(r ruleset.Ruleset) []enforce.Treatment {
	found := make(map[enforce.Treatment]struct{})
	for _, t := range r {
		for name := range t.Chains {
			if isTreatment(name) {
				found[enforce.Treatment(name)] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// spec declares the chain for these sets.
func (c chain) spec(place int, s setList) *ruleset.Chain {
	rules := ruleset.MarshalRules(c.family, c.list(c, s))
	return &ruleset.Chain{Place: place, Type: c.sort, Hook: c.hook, Priority: c.priority, Policy: ruleset.PolicyAccept, Rules: rules}
}

// spec declares a set of blocks. Each element counts what it drops. The sets of class anyClass drop nothing, so they have no counters.
func (b base) spec(place int, size uint32) *ruleset.Set {
	s := ruleset.NewSet(b.kind.dataType())
	s.Place, s.Flags, s.Size, s.Counter = place, b.flags(), size, b.class != anyClass
	s.Addresses = b.kind != kindTap
	return s
}

// onlyBlocks returns the part of the ruleset that belongs to blocks. It leaves out chains of single devices, the set of XDP programs, and
// chains and sets that other programs have added: these can't let blocked packets pass.
func onlyBlocks(r ruleset.Ruleset, families ruleset.Families) ruleset.Ruleset {
	ours := make(map[ruleset.NameIn]bool)
	for _, c := range chains(families) {
		ours[ruleset.NameIn{Family: c.family, Name: c.name}] = true
	}
	only := r.Clone()
	only.DistrustCopy(families)
	for f, t := range only {
		maps.DeleteFunc(t.Chains, func(s string, _ *ruleset.Chain) bool {
			return !ours[ruleset.NameIn{Family: f, Name: s}] && !isTreatment(s)
		})
		maps.DeleteFunc(t.Sets, func(s string, _ *ruleset.Set) bool { return !blockSet(s) })
	}
	return only
}

// isTreatment reports whether a chain belongs to a treatment.
func isTreatment(chain string) bool {
	t, ok := enforce.Treatment(chain).Terms()
	return ok && t.Chained()
}
