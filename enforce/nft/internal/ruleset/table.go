// Package ruleset describes nftables tables as data. It reads them from the kernel, compares them, and writes the difference into a
// transaction. It does not know what the rules mean.
package ruleset

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// Ruleset is a set of tables with one name, by family. Wanted tables are declared as a ruleset, and those in the kernel are read as one, so
// the same comparison and the same writer serve blocks, lists and the tables of features.
type Ruleset map[nfnetlink.Family]*Table

// Table is the table of one family.
type Table struct {
	Exists bool
	Flags  uint32 // ours have none; 1 is a dormant table
	copied bool   // see DistrustCopy
	Chains map[string]*Chain
	Sets   map[string]*Set
}

// Chain is a chain. Only a base chain has a type and a hook.
type Chain struct {
	Place    int    // in the order of creation, in which nft lists them
	Type     string // "filter", "nat" or "route" for a base chain, else ""
	Hook     uint32
	Priority int32
	Policy   uint32
	Device   string   // of a base chain of family netdev
	Rules    [][]byte // the expressions of each rule, as MarshalRule gives them

	Counter enforce.Counter // only in chains read from the kernel: the sum of the counters in the rules
}

// Set is a set, or a verdict map.
type Set struct {
	Place           int
	KeyType, KeyLen uint32
	Flags           uint32
	Size            uint32        // most elements; 0: no limit
	Counter         bool          // each element counts its packets
	Addresses       bool          // only in declared sets: the keys are addresses, which nft must print as integers on devices
	PrintAs         []byte        // only in declared sets: the user data for table.Set.Raw
	Timeout         time.Duration // how long after its last update an element is forgotten

	UserData bool                // only in sets read from the kernel: the program that created the set attached data to it
	Elements []nfnetlink.Element // only in sets read from the kernel, and only if the elements were asked for
}

// New returns a ruleset of empty tables.
func New(families Families) Ruleset {
	r := make(Ruleset, len(families))
	for _, f := range families {
		r[f] = &Table{Exists: true, Chains: make(map[string]*Chain), Sets: make(map[string]*Set)}
	}
	return r
}

// NewSet declares a set whose keys have this type.
func NewSet(t nftables.SetDatatype) *Set {
	return &Set{KeyType: t.GetNFTMagic(), KeyLen: t.Bytes}
}

func (c *Chain) order() int { return c.Place }

func (s *Set) order() int { return s.Place }

// InOrder returns the names of chains or sets in the order of their creation.
func InOrder[T interface{ order() int }](all map[string]T) []string {
	return slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(cmp.Compare(all[a].order(), all[b].order()), strings.Compare(a, b))
	})
}

// Clone returns a ruleset in which chains and sets can be replaced, but not modified.
func (r Ruleset) Clone() Ruleset {
	c := make(Ruleset, len(r))
	for f, t := range r {
		c[f] = &Table{Exists: t.Exists, Flags: t.Flags, copied: t.copied, Chains: maps.Clone(t.Chains), Sets: maps.Clone(t.Sets)}
	}
	return c
}

// Of returns the table of a family, which has exists set to false if there is none.
func (r Ruleset) Of(f nfnetlink.Family) *Table {
	if t := r[f]; t != nil {
		return t
	}
	return &Table{}
}

func (c *Chain) sameHook(o *Chain) bool {
	return c.Type == o.Type && (c.Type == "" || c.Hook == o.Hook && c.Priority == o.Priority && c.Policy == o.Policy && c.Device == o.Device)
}

// SameRules reports whether two chains have the same rules in the same order.
func (c *Chain) SameRules(o *Chain) bool {
	return slices.EqualFunc(c.Rules, o.Rules, bytes.Equal)
}

// SameType reports whether elements of one set fit into the other. Sizes may differ.
func (s *Set) SameType(o *Set) bool {
	return s.KeyType == o.KeyType && s.KeyLen == o.KeyLen && s.Flags == o.Flags && s.Counter == o.Counter
}

// Problems describes how the kernel's tables (have) differ from the wanted ones, except for elements.
func (r Ruleset) Problems(have Ruleset) (list []string) {
	say := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	for f, t := range have {
		want := r.Of(f)
		switch {
		case !t.Exists && !want.Exists:
			continue
		case !t.Exists:
			say("table %s is missing", f)
			continue
		case !want.Exists:
			say("table %s is left over", f)
			continue
		case t.copied:
			say("table %s was loaded from a file", f)
			continue
		case t.Flags != 0:
			say("table %s has flags %#x", f, t.Flags)
		}
		for name, s := range want.Sets {
			if got := t.Sets[name]; got == nil {
				say("set %s %s is missing", f, name)
			} else if !got.SameType(s) {
				say("set %s %s has another type", f, name)
			}
		}
		for name, c := range want.Chains {
			switch got := t.Chains[name]; {
			case got == nil:
				say("chain %s %s is missing", f, name)
			case !got.sameHook(c):
				say("chain %s %s has another hook, priority or policy", f, name)
			case !got.SameRules(c):
				say("chain %s %s has other rules", f, name)
			}
		}
		for name := range t.Sets {
			if want.Sets[name] == nil {
				say("set %s %s is left over", f, name)
			}
		}
		for name := range t.Chains {
			if want.Chains[name] == nil {
				say("chain %s %s is left over", f, name)
			}
		}
	}
	slices.Sort(list)
	return list
}

// With returns a ruleset that also has the chains of more.
func (r Ruleset) With(more Ruleset) Ruleset {
	r = r.Clone()
	for f, t := range more {
		maps.Copy(r[f].Chains, t.Chains)
	}
	return r
}

// Fits reports whether the kernel can change these tables into the wanted ones without deleting a set or chain that rules use.
func (r Ruleset) Fits(want Ruleset) bool {
	for f, t := range r {
		for name, s := range t.Sets {
			if w := want.Of(f).Sets[name]; w != nil && !s.Same(w) {
				return false
			}
		}
		for name, c := range t.Chains {
			if w := want.Of(f).Chains[name]; w != nil && (c.Type == "") != (w.Type == "") {
				return false
			}
		}
	}
	return true
}

// Same reports whether a set has the declared type, size and timeout.
func (s *Set) Same(want *Set) bool {
	return s.SameType(want) && s.Size == want.Size && s.Timeout == want.Timeout
}

// NameIn is the name of a set or chain in the table of a family.
type NameIn struct {
	Family nfnetlink.Family
	Name   string
}
