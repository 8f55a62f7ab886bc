package filters

import (
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// slot is a key in one of the verdict maps.
type slot struct {
	key     restrict.Key
	element string
}

// jump says to which chain the packets with a key go.
type jump struct {
	slot
	chain string
}

func jumpOf(c restrict.NICMatch, chain string) jump { return jump{slot{c.Key, c.Element}, chain} }

// verdictMaps has a verdict map for each kind of key. It changes only the elements that differ from the last round's.
type verdictMaps struct {
	jumps     []jump
	taken     map[slot]bool
	contested bool // some jumps have the same slot
	elements  map[restrict.Key]table.Elements
}

// maxPatched is the number of changes above which it is quicker to fill the maps anew.
const maxPatched = 200

// set gives the maps new content. Of several jumps with one slot, the first counts.
func (v *verdictMaps) set(jumps []jump) {
	removed, added := v.jumps, jumps
	for len(removed) > 0 && len(added) > 0 && removed[0] == added[0] {
		removed, added = removed[1:], added[1:]
	}
	for len(removed) > 0 && len(added) > 0 && removed[len(removed)-1] == added[len(added)-1] {
		removed, added = removed[:len(removed)-1], added[:len(added)-1]
	}
	v.jumps = jumps
	changes := len(removed) + len(added)
	if changes > 0 && (v.taken == nil || v.contested || changes > maxPatched || !v.patch(removed, added)) {
		v.fill()
	}
}

// patch reports false if a slot is contested. The maps must then be filled.
func (v *verdictMaps) patch(removed, added []jump) bool {
	for _, j := range removed {
		delete(v.taken, j.slot)
		v.elements[j.key] = v.elements[j.key].Without(table.Jump(j.element, j.chain))
	}
	for _, j := range added {
		if v.taken[j.slot] {
			return false
		}
		v.taken[j.slot], v.elements[j.key] = true, v.elements[j.key].With(table.Jump(j.element, j.chain), struct{}{})
	}
	return true
}

func (v *verdictMaps) fill() {
	v.taken, v.contested = make(map[slot]bool, len(v.jumps)), false
	texts := map[restrict.Key][]string{}
	for _, j := range v.jumps {
		if v.taken[j.slot] {
			v.contested = true
			continue
		}
		v.taken[j.slot], texts[j.key] = true, append(texts[j.key], table.Jump(j.element, j.chain))
	}
	v.elements = map[restrict.Key]table.Elements{}
	for k, all := range texts {
		v.elements[k] = table.ElementsOf(all...)
	}
}

// declare returns the maps for those of some kinds of key that have elements, and the rules that look packets up in them.
func (v *verdictMaps) declare(prefix string, keys ...restrict.Key) (sets []table.Set, rules []string) {
	for _, k := range keys {
		if name := prefix + string(k); v.elements[k].Len() > 0 {
			sets = append(sets, table.Set{Name: name, Type: k.Type(), Verdicts: true, Elements: v.elements[k]})
			rules = append(rules, k.Field(fsm.In)+" vmap @"+name)
		}
	}
	return sets, rules
}
