package featurelayout

import (
	"cmp"
	"fmt"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// WriteDifference adds the difference between two declarations to a transaction, and returns the queries that verify its elements. With
// anew, it deletes the tables first.
func WriteDifference(b *ruleset.Writer, have, want *Declaration, anew bool) (queries []nfnetlink.Query, err error) {
	if anew || !have.Tables.Fits(want.Tables) {
		for f, t := range have.Tables {
			if t.Exists {
				b.Clear(f)
			}
		}
		have = &Declaration{}
	}
	now := b.Create(have.Tables, want.Tables)
	for _, f := range b.Families {
		for _, name := range ruleset.InOrder(want.Tables.Of(f).Sets) {
			at := ruleset.NameIn{Family: f, Name: name}
			var add, remove []nfnetlink.Element
			for text := range enforce.Changed(have.Elements[at], want.Elements[at], func(struct{}, struct{}) bool { return true }) {
				bytes, err := want.types[at].Key(text)
				if err != nil || len(bytes) > len(nfnetlink.Key{}) {
					return nil, fmt.Errorf("set %s %s: %w", f, name, cmp.Or(err, errLongKey))
				}
				e := nfnetlink.Element{}
				copy(e.Key[:], bytes)
				_, wanted := want.Elements[at].Lookup(text)
				if queries = append(queries, nfnetlink.Query{Family: f, Set: name, Key: bytes, Gone: !wanted}); wanted {
					add = append(add, e)
				} else {
					remove = append(remove, e)
				}
			}
			keyLen := int(now[f].Sets[name].KeyLen)
			b.AddElements(ruleset.Families{f}, name, keyLen, add)
			b.DeleteElements(ruleset.Families{f}, name, keyLen, remove)
		}
	}
	b.Replace(now, want.Tables)
	return queries, nil
}

var errLongKey = fmt.Errorf("an element has at most %d bytes", len(nfnetlink.Key{}))
