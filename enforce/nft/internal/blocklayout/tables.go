// Package blocklayout declares the chains and sets that enforce blocks, and finds out what tables in the kernel lack. It has no I/O.
package blocklayout

import (
	"maps"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Declare returns the declaration of the tables for the sets in after. have is the declaration for the sets in before.
func Declare(families ruleset.Families, have ruleset.Ruleset, before, after map[nftset.ID]*nftset.Live) ruleset.Ruleset {
	r := have.Clone()
	for id, s := range before {
		if after[id] == nil || after[id].Name != s.Name {
			delete(r[id.Family].Sets, s.Name)
		}
	}
	for i, id := range nftset.Sorted(maps.Keys(after)) {
		if t := r[id.Family]; t.Sets[after[id].Name] == nil {
			t.Sets[after[id].Name] = id.Base.Spec(i+1, after[id].Size)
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

// noBlocks declares tables without chains, as the starting point for Declare.
func noBlocks(families ruleset.Families) ruleset.Ruleset {
	r := ruleset.New(families)
	r[families.Home()].Sets[ruleset.MarkerSet] = ruleset.MarkerSpec()
	return r
}

// DeclareTreatments declares the chains of treatments in all tables that have them. They are declared separately because there can be
// thousands.
func DeclareTreatments(families ruleset.Families, list []enforce.Treatment) ruleset.Ruleset {
	r := ruleset.New(families)
	for i, t := range list {
		terms, _ := t.Terms()
		for _, f := range families.With(terms.Kind) {
			r[f].Chains[string(t)] = &ruleset.Chain{Place: i, Rules: ruleset.MarshalRules(f, nftrule.TreatmentRules(f, terms))}
		}
	}
	return r
}

// TreatmentsOf returns the treatments that have a chain in any of the tables.
func TreatmentsOf(r ruleset.Ruleset) []enforce.Treatment {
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

// OnlyBlocks returns the part of the ruleset that belongs to blocks. It leaves out chains of single devices, the set of XDP programs, and
// chains and sets that other programs have added: these can't let blocked packets pass.
func OnlyBlocks(r ruleset.Ruleset, families ruleset.Families) ruleset.Ruleset {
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
		maps.DeleteFunc(t.Sets, func(s string, _ *ruleset.Set) bool { return !nftset.BlockSet(s) })
	}
	return only
}

// isTreatment reports whether a chain belongs to a treatment.
func isTreatment(chain string) bool {
	t, ok := enforce.Treatment(chain).Terms()
	return ok && t.Chained()
}

// Needs declares tables with the rules that a kind of block consists of.
func Needs(k fsm.Kind) ruleset.Ruleset {
	r := ruleset.New(ruleset.ListTables())
	put := func(f nfnetlink.Family, rules ...[]expr.Any) {
		r[f].Chains["filter"] = &ruleset.Chain{
			Type: "filter", Hook: unix.NF_INET_PRE_ROUTING, Priority: ruleset.PriorityFirst, Policy: ruleset.PolicyAccept,
			Rules: ruleset.MarshalRules(f, rules),
		}
	}
	switch k {
	case fsm.Reject:
		put(ruleset.Inet, nftrule.Prohibit(), nftrule.Join(nftrule.L4(unix.IPPROTO_TCP), nftrule.Reset()))
		put(ruleset.Bridge, nftrule.Address(fsm.MAC{}))
	case fsm.Redirect:
		put(ruleset.Bridge, nftrule.Address(fsm.MAC{}))
		put(ruleset.Inet, nftrule.Join(nftrule.ToHTTP(), nftrule.SetTCPPort(2, 1)), nftrule.Join(nftrule.ToHTTPS(), nftrule.Reset()))
	case fsm.Limit:
		put(ruleset.Inet, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), nftrule.DropIn(ruleset.Inet)))
		put(ruleset.Bridge, nftrule.TreatmentRules(ruleset.Bridge, enforce.Terms{Kind: k, Rate: fsm.Rate{Bits: 8}})...)
	default:
		put(ruleset.Bridge, nftrule.TreatmentRules(ruleset.Bridge,
			enforce.Terms{Kind: k, Ports: []fsm.PortRange{{Protocol: 6, First: 1, Last: 2}}})...)
	}
	return r
}
