package featurelayout

import (
	"cmp"
	"fmt"
	"maps"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/enforce/table"
)

// WriteDifference adds the difference between two declarations to a transaction, and returns the queries that verify its elements. With
// anew, it deletes the tables first. Both must be results of Narrow.
func WriteDifference(b *ruleset.Writer, have, want *Declaration, anew bool) (queries []nfnetlink.Query, err error) {
	if startsEmpty(have, want, anew) {
		for f, t := range have.Tables {
			if t.Exists {
				b.Clear(f)
			}
		}
		have = &Declaration{}
	}
	now, changes := b.Create(have.Tables, want.Tables), map[elementsPair]elementsChange{}
	for _, f := range b.Families {
		for _, name := range ruleset.InOrder(want.Tables.Of(f).Sets) {
			at := ruleset.NameIn{Family: f, Name: name}
			set := now[f].Sets[name]
			pair := elementsPair{have.Elements[at], want.Elements[at], set.KeyType}
			change, known := changes[pair]
			if !known {
				if change.add, change.remove, err = changedElements(pair.have, pair.want, want.types[at]); err != nil {
					return nil, fmt.Errorf("set %s %s: %w", f, name, err)
				}
				changes[pair] = change
			}
			add, remove := change.add, change.remove
			queries = append(queries, queriesFor(at, set, add, remove)...)
			if set.Flags&unix.NFT_SET_MAP != 0 { // a key that gets another chain is among both
				b.DeleteElements(ruleset.Families{f}, name, int(set.KeyLen), remove)
				remove = nil
			}
			b.AddElements(ruleset.Families{f}, name, int(set.KeyLen), add)
			b.DeleteElements(ruleset.Families{f}, name, int(set.KeyLen), remove)
		}
	}
	b.Replace(now, want.Tables)
	return queries, nil
}

// elementsPair identifies a change of elements. Many sets share theirs, above all those of one name in several families.
type elementsPair struct {
	have, want table.Elements
	keyType    uint32
}

type elementsChange struct{ add, remove []nfnetlink.Element }

// SameSets reports whether two declarations have the same tables with the same sets, whatever their elements are.
func SameSets(a, b *Declaration) bool {
	return maps.EqualFunc(a.Tables, b.Tables, func(x, y *ruleset.Table) bool { return maps.EqualFunc(x.Sets, y.Sets, (*ruleset.Set).Same) })
}

func startsEmpty(have, want *Declaration, anew bool) bool {
	return anew || !have.Tables.Fits(want.Tables)
}

func changedElements(have, want table.Elements, typ syntax.Type) (add, remove []nfnetlink.Element, err error) {
	for text := range enforce.Changed(have, want, func(struct{}, struct{}) bool { return true }) {
		key, chain := table.CutJump(text)
		bytes, err := typ.Key(key)
		if err != nil || len(bytes) > len(nfnetlink.Key{}) {
			return nil, nil, cmp.Or(err, errLongKey)
		}
		e := nfnetlink.Element{}
		copy(e.Key[:], bytes)
		if _, wanted := want.Lookup(text); wanted {
			e.Chain = chain
			add = append(add, e)
		} else {
			remove = append(remove, e)
		}
	}
	return add, remove, nil
}

// queriesFor returns the queries that verify a change of a set.
func queriesFor(at ruleset.NameIn, set *ruleset.Set, add, remove []nfnetlink.Element) (queries []nfnetlink.Query) {
	added := make(map[nfnetlink.Key]bool, len(add))
	for i, e := range add {
		added[e.Key] = true
		queries = append(queries, nfnetlink.Query{Family: at.Family, Set: at.Name, Key: add[i].Key[:set.KeyLen], Chain: e.Chain})
	}
	for i, e := range remove {
		if !added[e.Key] {
			queries = append(queries, nfnetlink.Query{Family: at.Family, Set: at.Name, Key: remove[i].Key[:set.KeyLen], Gone: true})
		}
	}
	return queries
}

var errLongKey = fmt.Errorf("an element has at most %d bytes", len(nfnetlink.Key{}))
