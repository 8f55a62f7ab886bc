package featurelayout

import (
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Stage writes the regular chains that a declaration adds ahead of its other changes, if they have more than limit rules. It calls commit
// after about that many messages. No packet reaches these chains before the last transaction, which then delays other changes little.
// Stage takes the results of Narrow, and returns what the kernel contains afterwards.
func Stage(b *ruleset.Writer, have, want *Declaration, limit int, commit func() error) (staged *Declaration, err error) {
	chains, rules := newChains(have, want)
	if rules <= limit || startsEmpty(have, want, false) {
		return have, nil
	}
	staged = new(*have)
	staged.Tables = have.Tables.Clone()
	for f, t := range want.Tables {
		staged.addEmptySets(b, f, t)
	}
	for _, withRules := range []bool{false, true} { // a rule can call only a chain that exists
		for _, at := range chains {
			c := want.Tables[at.Family].Chains[at.Name]
			if withRules {
				b.AddRules(at.Family, at.Name, c.Rules)
			} else {
				b.AddChain(at.Family, at.Name, c)
			}
			if staged.Tables[at.Family].Chains[at.Name] = c; b.Len() < limit {
				continue
			}
			if err := commit(); err != nil {
				return nil, err
			}
		}
	}
	return staged, commit()
}

// newChains returns the regular chains that only want has, and the number of their rules.
func newChains(have, want *Declaration) (chains []ruleset.NameIn, rules int) {
	for f, t := range want.Tables {
		for _, name := range ruleset.InOrder(t.Chains) {
			if c := t.Chains[name]; c.Type == "" && have.Tables.Of(f).Chains[name] == nil {
				chains, rules = append(chains, ruleset.NameIn{Family: f, Name: name}), rules+len(c.Rules)
			}
		}
	}
	return chains, rules
}

// addEmptySets adds a table and those of its sets that d lacks, to d and to a transaction.
func (d *Declaration) addEmptySets(b *ruleset.Writer, f nfnetlink.Family, want *ruleset.Table) {
	if !d.Tables.Of(f).Exists {
		b.AddTable(f)
		d.Tables[f] = ruleset.New(ruleset.Families{f})[f]
	}
	for _, name := range ruleset.InOrder(want.Sets) {
		if d.Tables[f].Sets[name] == nil {
			b.AddSet(f, name, want.Sets[name])
			d.Tables[f].Sets[name] = want.Sets[name]
		}
	}
}
