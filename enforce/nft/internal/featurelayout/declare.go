// Package featurelayout translates the tables that features declare into a ruleset, and computes the transaction between two such
// declarations. It has no I/O.
package featurelayout

import (
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/enforce/table"
)

// Declaration is a list of tables in the form that the driver uses.
type Declaration struct {
	// Tables has the sets and the base chains. It has the regular chains only in the results of Whole and Narrow.
	Tables   ruleset.Ruleset
	Elements map[ruleset.NameIn]table.Elements // without the sets that rules fill (table.Set.Dynamic)
	types    map[ruleset.NameIn]syntax.Type
	gradual  []ruleset.NameIn                   // in the order of their declaration; see table.Set.Gradual
	chains   map[nfnetlink.Family][]table.Chain // as declared
	rules    int                                // in all chains
}

// Declare translates tables into the driver's form, and returns an error if one is not valid. The rules of regular chains are
// translated later, and only if they are needed.
func Declare(list []table.Table) (*Declaration, error) {
	d := &Declaration{Tables: ruleset.Ruleset{}, Elements: map[ruleset.NameIn]table.Elements{}, types: map[ruleset.NameIn]syntax.Type{},
		chains: map[nfnetlink.Family][]table.Chain{}}
	for _, t := range list {
		f, known := map[table.Family]nfnetlink.Family{table.Bridge: ruleset.Bridge, table.ARP: ruleset.ARP, table.Inet: ruleset.Inet,
			table.Netdev: ruleset.Netdev}[t.Family]
		if !known || d.Tables[f] != nil {
			return nil, fmt.Errorf("table of family %q: want one of each family bridge, arp, inet and netdev", t.Family)
		}
		d.Tables[f] = ruleset.New(ruleset.Families{f})[f]
		for i, s := range t.Sets {
			if err := d.addSet(ruleset.NameIn{Family: f, Name: s.Name}, i, s); err != nil {
				return nil, fmt.Errorf("set %s %s: %w", f, s.Name, err)
			}
		}
		if err := d.addChains(f, t.Chains); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (d *Declaration) addSet(at ruleset.NameIn, place int, s table.Set) error {
	typ, err := syntax.ParseType(s.Type)
	if err != nil {
		return err
	}
	data, err := typ.Datatype()
	if err != nil {
		return err
	}
	set := ruleset.NewSet(data)
	set.Place, set.Counter, set.Size, set.Timeout = place, s.Counter, s.Size, s.Timeout
	if s.Raw {
		if set.PrintAs, err = ruleset.RawPair(s.Type); err != nil {
			return err
		}
	}
	if s.Timeout > 0 {
		set.Flags |= unix.NFT_SET_TIMEOUT
	}
	if s.Verdicts {
		set.Flags |= unix.NFT_SET_MAP
	}
	if s.Gradual {
		d.gradual = append(d.gradual, at)
	}
	if s.Dynamic {
		set.Flags |= unix.NFT_SET_EVAL
	} else {
		d.Elements[at] = s.Elements
	}
	d.types[at], d.Tables[at.Family].Sets[at.Name] = typ, set
	return nil
}

// Find returns the tables that the kernel contains (r) as a declaration, and the first difference from d, which must be a result of Whole.
// Unless withGradual is set, r lacks the elements of gradual sets, and these are taken to be as declared.
func (d *Declaration) Find(r ruleset.Ruleset, withGradual bool) (found *Declaration, problem string) {
	// The driver manages the base chains of devices separately.
	maps.DeleteFunc(r.Of(ruleset.Netdev).Chains, func(name string, _ *ruleset.Chain) bool { return ruleset.DeviceChainName.MatchString(name) })
	found = &Declaration{Tables: r, Elements: make(map[ruleset.NameIn]table.Elements, len(d.Elements))}
	problems := d.Tables.Problems(r)
	for at, wanted := range d.Elements {
		set := r.Of(at.Family).Sets[at.Name]
		if set == nil || !set.Same(d.Tables[at.Family].Sets[at.Name]) {
			problems = append(problems, fmt.Sprintf("set %s %s is not as declared", at.Family, at.Name))
			continue
		}
		if !withGradual && d.IsGradual(at.Name) {
			found.Elements[at] = wanted
			continue
		}
		have := make(map[string]struct{}, len(set.Elements))
		for _, e := range set.Elements {
			if text, err := d.types[at].Element(e.Key[:set.KeyLen]); err == nil {
				if e.Chain != "" {
					text = table.Jump(text, e.Chain)
				}
				have[text] = struct{}{}
			}
		}
		set.Elements = nil
		elements := wanted.Replace(have, func(struct{}, struct{}) bool { return true })
		found.Elements[at] = elements
		for text := range enforce.Changed(elements, wanted, func(struct{}, struct{}) bool { return true }) {
			problems = append(problems, fmt.Sprintf("set %s %s has other elements, for example %s", at.Family, at.Name, text))
			break
		}
	}
	if len(problems) == 0 {
		return found, ""
	}
	slices.Sort(problems)
	return found, problems[0]
}

// Rules returns the number of rules in all tables.
func (d *Declaration) Rules() int { return d.rules }

// Count returns the number of elements in all tables: in the gradual sets, and in all others.
func (d *Declaration) Count() (gradual, others int) {
	for at, elements := range d.Elements {
		if slices.Contains(d.gradual, at) {
			gradual += elements.Len()
		} else {
			others += elements.Len()
		}
	}
	return gradual, others
}
