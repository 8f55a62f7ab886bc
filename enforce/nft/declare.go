package nft

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/enforce/table"
)

// declaration is a list of tables in the form that the driver uses.
type declaration struct {
	tables   ruleset
	elements map[nameIn]table.Elements // without the sets that rules fill (table.Set.Dynamic)
	types    map[nameIn]syntax.Type
}

// declare translates tables into the driver's form, and returns an error if one is not valid.
func declare(list []table.Table) (*declaration, error) {
	d := &declaration{tables: ruleset{}, elements: map[nameIn]table.Elements{}, types: map[nameIn]syntax.Type{}}
	for _, t := range list {
		f, known := map[table.Family]family{table.Bridge: bridge, table.ARP: arp, table.Inet: inet, table.Netdev: netdev}[t.Family]
		if !known || d.tables[f] != nil {
			return nil, fmt.Errorf("table of family %q: want one of each family bridge, arp, inet and netdev", t.Family)
		}
		d.tables[f] = newTables(tables{f})[f]
		for i, s := range t.Sets {
			if err := d.addSet(nameIn{f, s.Name}, i, s); err != nil {
				return nil, fmt.Errorf("set %s %s: %w", f, s.Name, err)
			}
		}
		for i, c := range t.Chains {
			chain, err := declareChain(f, c)
			if err != nil {
				return nil, fmt.Errorf("chain %s %s: %w", f, c.Name, err)
			}
			chain.place = i
			d.tables[f].chains[c.Name] = chain
		}
	}
	return d, nil
}

func (d *declaration) addSet(at nameIn, place int, s table.Set) error {
	typ, err := syntax.ParseType(s.Type)
	if err != nil {
		return err
	}
	data, err := typ.Datatype()
	if err != nil {
		return err
	}
	set := newSet(data)
	set.place, set.counter, set.size, set.timeout = place, s.Counter, s.Size, s.Timeout
	if s.Raw {
		if set.printAs, err = rawPair(s.Type); err != nil {
			return err
		}
	}
	if s.Timeout > 0 {
		set.flags |= unix.NFT_SET_TIMEOUT
	}
	if s.Dynamic {
		set.flags |= unix.NFT_SET_EVAL
	} else {
		d.elements[at] = s.Elements
	}
	d.types[at], d.tables[at.family].sets[at.name] = typ, set
	return nil
}

func declareChain(f family, c table.Chain) (*nftChain, error) {
	chain := &nftChain{}
	if c.Hook != "" {
		hook, known := hookNumbers(f)[c.Hook]
		if !known {
			return nil, fmt.Errorf("hook %q: want one of %s", c.Hook, strings.Join(slices.Sorted(maps.Keys(hookNumbers(f))), ", "))
		}
		chain.sort, chain.hook, chain.prio, chain.policy = "filter", hook, c.Priority, policyAccept
	}
	for _, text := range c.Rules {
		list, err := syntax.Rule(byte(f), text)
		if err != nil {
			return nil, err
		}
		rule, err := marshalRule(f, list)
		if err != nil {
			return nil, err
		}
		chain.rules = append(chain.rules, rule)
	}
	return chain, nil
}

// hookNumbers returns the hooks of a family. Bridge hooks have the same numbers as inet hooks.
func hookNumbers(f family) map[string]uint32 {
	if f == arp {
		return map[string]uint32{"input": hookARPIn, "output": hookARPOut}
	}
	return map[string]uint32{
		"prerouting": unix.NF_INET_PRE_ROUTING, "input": unix.NF_INET_LOCAL_IN, "forward": unix.NF_INET_FORWARD, "output": unix.NF_INET_LOCAL_OUT,
		"postrouting": unix.NF_INET_POST_ROUTING,
	}
}

// fits reports whether the kernel can change these tables into the wanted ones without deleting a set or chain that rules use.
func (r ruleset) fits(want ruleset) bool {
	for f, t := range r {
		for name, s := range t.sets {
			if w := want.of(f).sets[name]; w != nil && !s.same(w) {
				return false
			}
		}
		for name, c := range t.chains {
			if w := want.of(f).chains[name]; w != nil && (c.sort == "") != (w.sort == "") {
				return false
			}
		}
	}
	return true
}

// same reports whether a set has the declared type, size and timeout.
func (s *nftSet) same(want *nftSet) bool {
	return s.sameType(want) && s.size == want.size && s.timeout == want.timeout
}

// find returns the tables that the kernel holds (r) as a declaration, and the first difference from d.
func (d *declaration) find(r ruleset) (found *declaration, problem string) {
	maps.DeleteFunc(r.of(netdev).chains, func(name string, _ *nftChain) bool { return deviceChainName.MatchString(name) }) // see hooks
	found = &declaration{tables: r, elements: make(map[nameIn]table.Elements, len(d.elements))}
	problems := d.tables.problems(r)
	for at, wanted := range d.elements {
		set := r.of(at.family).sets[at.name]
		if set == nil || !set.same(d.tables[at.family].sets[at.name]) {
			problems = append(problems, fmt.Sprintf("set %s %s is not as declared", at.family, at.name))
			continue
		}
		have := make(map[string]struct{}, len(set.elements))
		for _, e := range set.elements {
			if text, err := d.types[at].Element(e.Key[:set.keyLen]); err == nil {
				have[text] = struct{}{}
			}
		}
		set.elements = nil
		elements := wanted.Replace(have, func(struct{}, struct{}) bool { return true })
		found.elements[at] = elements
		for text := range enforce.Changed(elements, wanted, func(struct{}, struct{}) bool { return true }) {
			problems = append(problems, fmt.Sprintf("set %s %s has other elements, for example %s", at.family, at.name, text))
			break
		}
	}
	if len(problems) == 0 {
		return found, ""
	}
	slices.Sort(problems)
	return found, problems[0]
}

// count returns the number of elements in all tables.
func (d *declaration) count() (n int) {
	for _, elements := range d.elements {
		n += elements.Len()
	}
	return n
}
