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

// Regular chains, which have no hook, stay text until they are written or compared with the kernel's. So a change costs little however many
// others there are.

func (d *Declaration) addChains(f nfnetlink.Family, chains []table.Chain) error {
	d.chains[f] = chains
	for i := range chains {
		c := &chains[i]
		if d.rules += len(c.Rules); c.Hook == "" {
			continue
		}
		if err := (translator{}).add(d.Tables[f], f, c, i); err != nil {
			return err
		}
	}
	return nil
}

// Whole returns a copy whose Tables have all chains.
func (d *Declaration) Whole() (*Declaration, error) {
	all := map[nfnetlink.Family][]int{}
	for f, chains := range d.chains {
		all[f] = placesFrom(0, len(chains))
	}
	return d.with(all)
}

// Narrow returns copies of two declarations whose Tables have the regular chains that WriteDifference must change. have may be a result of
// Find.
func Narrow(have, want *Declaration, anew bool) (from, to *Declaration, err error) {
	removed, added := map[nfnetlink.Family][]int{}, map[nfnetlink.Family][]int{}
	for f, chains := range want.chains {
		removed[f], added[f] = changedChains(have.chains[f], chains)
	}
	if from, err = have.with(removed); err == nil {
		to, err = want.with(added)
	}
	if err == nil && startsEmpty(from, to, anew) {
		to, err = want.Whole()
	}
	return from, to, err
}

// changedChains returns the places of the chains that the other list lacks, or has with other rules.
func changedChains(before, after []table.Chain) (removed, added []int) {
	same := func(i, j int) bool {
		return before[i].Name == after[j].Name && slices.Equal(before[i].Rules, after[j].Rules)
	}
	for i, j := 0, 0; i < len(before) || j < len(after); {
		if i < len(before) && j < len(after) && same(i, j) && before[i].Hook == after[j].Hook {
			i, j = i+1, j+1
			continue
		}
		gone, come := nextInCommon(before[i:], after[j:])
		removed, added = append(removed, placesFrom(i, gone)...), append(added, placesFrom(j, come)...)
		i, j = i+gone, j+come
	}
	// The rest is for chains that have only moved.
	places, moved := make(map[string]int, len(removed)), map[int]bool{}
	for _, i := range removed {
		places[before[i].Name] = i
	}
	added = slices.DeleteFunc(added, func(j int) bool {
		i, found := places[after[j].Name]
		if !found || !same(i, j) || before[i].Hook != after[j].Hook {
			return false
		}
		moved[i] = true
		return true
	})
	return slices.DeleteFunc(removed, func(i int) bool { return moved[i] }), added
}

// nextInCommon returns how many chains of two lists precede the next name that both have. It skips at least one chain, and all of them if
// there is no such name nearby.
func nextInCommon(a, b []table.Chain) (inA, inB int) {
	const nearby = 32
	for skipped := 1; skipped <= nearby; skipped++ {
		for inA := range min(skipped+1, len(a)) {
			if inB := skipped - inA; inB < len(b) && a[inA].Name == b[inB].Name {
				return inA, inB
			}
		}
	}
	return len(a), len(b)
}

func placesFrom(first, count int) []int {
	places := make([]int, count)
	for i := range places {
		places[i] = first + i
	}
	return places
}

// with returns a copy whose Tables also have the regular chains at some places.
func (d *Declaration) with(places map[nfnetlink.Family][]int) (*Declaration, error) {
	next := new(*d)
	next.Tables = d.Tables.Clone()
	for f, some := range places {
		rules := translator{}
		for _, i := range some {
			if c := &d.chains[f][i]; c.Hook == "" {
				if err := rules.add(next.Tables[f], f, c, i); err != nil {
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
func (known translator) add(to *ruleset.Table, f nfnetlink.Family, c *table.Chain, place int) error {
	chain := &ruleset.Chain{Place: place}
	if c.Hook != "" {
		hook, valid := hookNumbers(f)[c.Hook]
		if !valid {
			hooks := strings.Join(slices.Sorted(maps.Keys(hookNumbers(f))), ", ")
			return fmt.Errorf("chain %s %s: hook %q: want one of %s", f, c.Name, c.Hook, hooks)
		}
		chain.Type, chain.Hook, chain.Priority, chain.Policy = "filter", hook, c.Priority, ruleset.PolicyAccept
		if c.Reroute {
			chain.Type = "route"
		}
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
