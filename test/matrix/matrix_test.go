package matrix_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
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
		list, absent := cells(b.topologies, e, kinds())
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
		walkNewOnly(t, b, f, e)
		tell(t, e.String()+", all lifted", block{}, b.walk(block{}, list))
	}
	table.check(t, "../../docs/design/packets.md")
}

// walkNewOnly checks a list that stops only new connections, and that a full block of the same addresses still drops the replies.
func walkNewOnly(t *testing.T, b *bed, f *fleet, e environment) {
	t.Helper()
	list, _ := cells(b.topologies, e, kindsOfConnections())
	list = slices.DeleteFunc(list, func(c cell) bool { return !c.out && !strings.HasPrefix(c.kind.name, "TCP to 22 ") })
	h := block{by: byList, kind: fsm.Drop, direction: fsm.Out, newOnly: true}
	blocks := f.block(h, b.topologies, f.nodes)
	tell(t, fmt.Sprint(e, ", ", h), h, b.walk(h, list))
	if e == (environment{}) {
		walkFullBlocksWin(t, b, f, list)
	}
	f.lift(blocks)
}

// walkFullBlocksWin checks that replies are dropped if a full block has their source, or their destination.
func walkFullBlocksWin(t *testing.T, b *bed, f *fleet, list []cell) {
	t.Helper()
	list = slices.DeleteFunc(list, func(c cell) bool { return !strings.HasPrefix(c.kind.name, "UDP from 53 to 1024") })
	h := block{by: byList, kind: fsm.Drop, direction: fsm.Out}
	blocks := f.block(h, b.topologies, f.nodes)
	tell(t, "a full block of the same list", h, b.walk(h, list))
	f.lift(blocks)

	var receivers []netip.Prefix
	for _, p := range b.topologies {
		receivers = append(receivers, whole(p.others[near].v4), whole(p.others[near].v6))
	}
	f.list("receivers", receivers)
	blocks = f.commit(f.nodes, fsm.AddBlock{Target: fsm.Target{List: "receivers"}, Terms: fsm.Terms{Direction: fsm.In}, Force: true})
	for _, c := range list {
		if c.role == near {
			onOneCPU(t, func() {
				b.shots++
				b.send(c, c.topology.blocked, b.shots)
				if b.settle(); b.received(c, c.topology.blocked, b.shots) > 0 {
					t.Errorf("LEAKED %v, to a listed receiver", c)
				}
			})
		}
	}
	f.lift(blocks)
}

// TestSlowEveryKindOfBlock walks the matrix with blocks of one direction, with blocks that answer the sender, and with blocks that are in
// force only on the other node.
func TestSlowEveryKindOfBlock(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	for _, e := range []environment{{}, {bridged: true}} {
		b.set(e)
		list, _ := cells(b.topologies, e, kinds())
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
