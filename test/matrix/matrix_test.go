package matrix_test

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// TestEveryCell walks the matrix: it sends every kind of packet on every path of every topology. A packet of a blocked guest must not
// arrive, and the same packet of a guest without a block must. Before the block, both arrive.
func TestEveryCell(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	table := newTable()
	for _, e := range []environment{{}, {bridged: true}, {tracked: true}, {bridged: true, tracked: true}} {
		b.set(e)
		list, absent := cells(b.topologies, e)
		tell(t, e.String(), block{}, b.walk(block{}, list))
		for why, n := range absent {
			t.Logf("%s: %d cells do not exist: %s", e, n, why)
		}
		for _, by := range []by{byVM, byAddress, byPrefix, byList, byListPrefix} {
			h := block{by: by, kind: fsm.Drop, direction: fsm.Both}
			blocks := f.block(h, b.topologies, f.nodes)
			results := b.walk(h, list)
			tell(t, fmt.Sprint(e, ", ", h), h, results)
			table.add(h, results)
			f.lift(blocks)
		}
		tell(t, e.String()+", all lifted", block{}, b.walk(block{}, list))
	}
	table.check(t, "../../docs/design/packets.md")
}

// TestSlowEveryKindOfBlock walks the matrix with blocks of one direction, with blocks that answer the sender, and with blocks that are in
// force only on the other node.
func TestSlowEveryKindOfBlock(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	for _, e := range []environment{{}, {bridged: true}} {
		b.set(e)
		list, _ := cells(b.topologies, e)
		var elsewhere []cell
		for _, c := range list {
			if c.role == far {
				elsewhere = append(elsewhere, c)
			}
		}
		for _, by := range []by{byVM, byAddress, byPrefix, byList} {
			for _, h := range []block{
				{kind: fsm.Drop, direction: fsm.In},
				{kind: fsm.Drop, direction: fsm.Out},
				{kind: fsm.Reject, direction: fsm.Both},
				{kind: fsm.Redirect, direction: fsm.Both},
				{kind: fsm.Drop, direction: fsm.Both, notHere: true},
			} {
				h.by = by
				on, walked := f.nodes, list
				if h.notHere {
					on, walked = f.nodes[1:], elsewhere
				}
				if by == byList && h.kind != fsm.Drop {
					continue // lists only drop
				}
				blocks := f.block(h, b.topologies, on)
				tell(t, fmt.Sprint(e, ", ", h), h, b.walk(h, walked))
				f.lift(blocks)
			}
		}
	}
}
