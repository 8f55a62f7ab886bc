package featurelayout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/enforce/table"
)

// regularChains has the chains of a table that have no hook. They stay text until they are written or compared with the kernel's, so that a
// change costs little however many others there are.
type regularChains struct {
	all    []table.Chain  // as declared, also the base chains
	places map[string]int // of the regular ones in all
}

func (d *Declaration) addChains(f nfnetlink.Family, chains []table.Chain) error {
	regular, rules := regularChains{chains, make(map[string]int, len(chains))}, translator{}
	for i, c := range chains {
		d.rules += len(c.Rules)
		if c.Hook == "" {
			regular.places[c.Name] = i
		} else if err := rules.add(d.Tables[f], f, c, i); err != nil {
			return err
		}
	}
	d.regular[f] = regular
	return nil
}

// HasRegularChain reports whether the table of a family has a chain without a hook of this name.
func (d *Declaration) HasRegularChain(f nfnetlink.Family, name string) bool {
	_, found := d.regular[f].places[name]
	return found
}

// Whole returns a copy whose Tables have all chains.
func (d *Declaration) Whole() (*Declaration, error) {
	return d.with(func(nfnetlink.Family, *table.Chain) bool { return true })
}

// Narrow returns copies of two declarations whose Tables have the regular chains that WriteDifference must change. have may be a result of
// Find.
func Narrow(have, want *Declaration, anew bool) (from, to *Declaration, err error) {
	if have.regular == nil || startsEmpty(have, want, anew) || have.turnsIntoBaseChain(want) || want.turnsIntoBaseChain(have) {
		if from, err = have.Whole(); err == nil {
			to, err = want.Whole()
		}
		return from, to, err
	}
	if from, err = have.with(want.lacks); err == nil {
		to, err = want.with(have.lacks)
	}
	return from, to, err
}

// lacks reports whether there is no regular chain with the same name and rules.
func (d *Declaration) lacks(f nfnetlink.Family, c *table.Chain) bool {
	regular := d.regular[f]
	i, found := regular.places[c.Name]
	return !found || !slices.Equal(regular.all[i].Rules, c.Rules)
}

// turnsIntoBaseChain reports whether a regular chain has a hook in another declaration. Its tables must then be made anew.
func (d *Declaration) turnsIntoBaseChain(other *Declaration) bool {
	for f, t := range other.Tables {
		for name := range t.Chains {
			if d.HasRegularChain(f, name) {
				return true
			}
		}
	}
	return false
}

// with returns a copy whose Tables also have some of the regular chains.
func (d *Declaration) with(wanted func(nfnetlink.Family, *table.Chain) bool) (*Declaration, error) {
	next := new(*d)
	next.Tables = d.Tables.Clone()
	for f, regular := range d.regular {
		rules := translator{}
		for i := range regular.all {
			if c := &regular.all[i]; c.Hook == "" && wanted(f, c) {
				if err := rules.add(next.Tables[f], f, *c, i); err != nil {
					return nil, err
				}
			}
		}
	}
	return next, nil
}

// translator has the rules of one family that it has translated, by their text. Many chains have the same rules.
type translator map[string][]byte

// add translates a chain, and adds it to a table.
func (known translator) add(to *ruleset.Table, f nfnetlink.Family, c table.Chain, place int) error {
	chain := &ruleset.Chain{Place: place}
	if c.Hook != "" {
		hook, valid := hookNumbers(f)[c.Hook]
		if !valid {
			hooks := strings.Join(slices.Sorted(maps.Keys(hookNumbers(f))), ", ")
			return fmt.Errorf("chain %s %s: hook %q: want one of %s", f, c.Name, c.Hook, hooks)
		}
		chain.Type, chain.Hook, chain.Priority, chain.Policy = "filter", hook, c.Priority, ruleset.PolicyAccept
	}
	for _, text := range c.Rules {
		if known[text] == nil {
			list, err := syntax.Rule(byte(f), text)
			if err == nil {
				known[text], err = ruleset.MarshalRule(f, list)
			}
			if err != nil {
				return fmt.Errorf("chain %s %s: %w", f, c.Name, err)
			}
		}
		chain.Rules = append(chain.Rules, known[text])
	}
	to.Chains[c.Name] = chain
	return nil
}

// hookNumbers returns the hooks of a family. Bridge hooks have the same numbers as inet hooks.
func hookNumbers(f nfnetlink.Family) map[string]uint32 {
	if f == ruleset.ARP {
		return map[string]uint32{"input": ruleset.HookARPIn, "output": ruleset.HookARPOut}
	}
	return map[string]uint32{
		"prerouting": unix.NF_INET_PRE_ROUTING, "input": unix.NF_INET_LOCAL_IN, "forward": unix.NF_INET_FORWARD, "output": unix.NF_INET_LOCAL_OUT,
		"postrouting": unix.NF_INET_POST_ROUTING,
	}
}
