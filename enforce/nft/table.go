package nft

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

// ruleset is a set of tables with one name, by family. Wanted tables are declared as a ruleset, and those in the kernel are read as one, so
// the same comparison and the same writer serve blocks, lists and the tables of features.
type ruleset map[family]*nftTable

type nftTable struct {
	exists bool
	flags  uint32 // ours have none; 1 is a dormant table
	copied bool   // see distrustCopy
	chains map[string]*nftChain
	sets   map[string]*nftSet
}

// nftChain is a chain. Only a base chain has a type and a hook.
type nftChain struct {
	place  int    // in the order of creation, in which nft lists them
	sort   string // "filter", "nat" or "route" for a base chain, else ""
	hook   uint32
	prio   int32
	policy uint32
	device string   // of a base chain of family netdev
	rules  [][]byte // the expressions of each rule, as marshalRule gives them

	counter enforce.Counter // only in chains read from the kernel: the sum of the counters in the rules
}

// nftSet is a set, or a verdict map.
type nftSet struct {
	place           int
	keyType, keyLen uint32
	flags           uint32
	size            uint32        // most elements; 0: no limit
	counter         bool          // each element counts its packets
	addresses       bool          // only in declared sets: the keys are addresses, which nft must print as integers on devices
	printAs         []byte        // only in declared sets: the user data for table.Set.Raw
	timeout         time.Duration // how long after its last update an element is forgotten

	userData bool                // only in sets read from the kernel: the program that created the set attached data to it
	elements []nfnetlink.Element // only in sets read from the kernel, and only if the elements were asked for
}

// newTables returns a ruleset of empty tables.
func newTables(families tables) ruleset {
	r := make(ruleset, len(families))
	for _, f := range families {
		r[f] = &nftTable{exists: true, chains: make(map[string]*nftChain), sets: make(map[string]*nftSet)}
	}
	return r
}

// newSet declares a set whose keys have this type.
func newSet(t nftables.SetDatatype) *nftSet {
	return &nftSet{keyType: t.GetNFTMagic(), keyLen: t.Bytes}
}

func (c *nftChain) order() int { return c.place }

func (s *nftSet) order() int { return s.place }

// inOrder returns the names of chains or sets in the order of their creation.
func inOrder[T interface{ order() int }](all map[string]T) []string {
	return slices.SortedFunc(maps.Keys(all), func(a, b string) int {
		return cmp.Or(cmp.Compare(all[a].order(), all[b].order()), strings.Compare(a, b))
	})
}

// clone returns a ruleset in which chains and sets can be replaced, but not modified.
func (r ruleset) clone() ruleset {
	c := make(ruleset, len(r))
	for f, t := range r {
		c[f] = &nftTable{exists: t.exists, flags: t.flags, copied: t.copied, chains: maps.Clone(t.chains), sets: maps.Clone(t.sets)}
	}
	return c
}

// of returns the table of a family, which has exists set to false if there is none.
func (r ruleset) of(f family) *nftTable {
	if t := r[f]; t != nil {
		return t
	}
	return &nftTable{}
}

func (c *nftChain) sameHook(o *nftChain) bool {
	return c.sort == o.sort && (c.sort == "" || c.hook == o.hook && c.prio == o.prio && c.policy == o.policy && c.device == o.device)
}

func (c *nftChain) sameRules(o *nftChain) bool {
	return slices.EqualFunc(c.rules, o.rules, bytes.Equal)
}

// sameType reports whether elements of one set fit into the other. Sizes may differ.
func (s *nftSet) sameType(o *nftSet) bool {
	return s.keyType == o.keyType && s.keyLen == o.keyLen && s.flags == o.flags && s.counter == o.counter
}

// problems describes how the kernel's tables (have) differ from the wanted ones, except for elements.
func (r ruleset) problems(have ruleset) (list []string) {
	say := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	for f, t := range have {
		want := r.of(f)
		switch {
		case !t.exists && !want.exists:
			continue
		case !t.exists:
			say("table %s is missing", f)
			continue
		case !want.exists:
			say("table %s is left over", f)
			continue
		case t.copied:
			say("table %s was loaded from a file", f)
			continue
		case t.flags != 0:
			say("table %s has flags %#x", f, t.flags)
		}
		for name, s := range want.sets {
			if got := t.sets[name]; got == nil {
				say("set %s %s is missing", f, name)
			} else if !got.sameType(s) {
				say("set %s %s has another type", f, name)
			}
		}
		for name, c := range want.chains {
			switch got := t.chains[name]; {
			case got == nil:
				say("chain %s %s is missing", f, name)
			case !got.sameHook(c):
				say("chain %s %s has another hook, priority or policy", f, name)
			case !got.sameRules(c):
				say("chain %s %s has other rules", f, name)
			}
		}
		for name := range t.sets {
			if want.sets[name] == nil {
				say("set %s %s is left over", f, name)
			}
		}
		for name := range t.chains {
			if want.chains[name] == nil {
				say("chain %s %s is left over", f, name)
			}
		}
	}
	slices.Sort(list)
	return list
}
