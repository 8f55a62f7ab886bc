package enforce

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// identity has the elements by which packets of a target are recognized: taps, MAC addresses and IP prefixes, except protected ones. The
// elements have no Treatment yet, and may be repeated.
type identity struct {
	links    []Element // taps and MAC addresses
	prefixes []Element
	// once is for treatments that count packets: it matches each packet of the target exactly once on its way through this node. It has the
	// tap of each interface, or else the interface's MAC address. If there are neither, it has the IP prefixes.
	once []Element
	// visited has the IP addresses whose visitors get the page of a redirect. The node of the VM sends the page, so addresses that belong
	// to no known VM are left out.
	visited []Element
}

// all returns the links and the prefixes. The result must not be changed.
func (id identity) all() []Element {
	if len(id.links) == 0 {
		return id.prefixes
	}
	return slices.Concat(id.links, id.prefixes)
}

// inForce reports whether a block is in force here. This includes pending blocks that this node has started by itself.
func (l Local) inForce(b *fsm.Block) bool {
	_, started := l.Started[b.ID]
	return b.State == fsm.BlockActive || b.State == fsm.BlockPending && started
}

// kindOf returns what a block does here. A kind that this kernel does not support, or that can't work, becomes Drop: blocking too much is
// better than blocking nothing.
func (l Local) kindOf(b *fsm.Block) fsm.Kind {
	switch {
	case b.Enforcer() != fsm.EnforcerCore:
		return b.Kind
	case slices.Contains(l.Missing, b.Kind),
		b.Kind == fsm.Redirect && l.PagePort == 0,
		b.Kind == fsm.Limit && (b.Rate.Bits > 0) == (b.Rate.Packets > 0),
		b.Kind == fsm.Ports && len(b.Ports) == 0:
		return fsm.Drop
	case b.Kind == fsm.Reject, b.Kind == fsm.Redirect, b.Kind == fsm.Limit, b.Kind == fsm.Ports:
		return b.Kind
	default:
		return fsm.Drop
	}
}

// treat returns the elements that one block needs for a target. Elements may be repeated.
func (l Local) treat(b *fsm.Block, id identity) []Element {
	var list []Element
	put := func(what []Element, t Terms) {
		text := t.Treatment()
		if len(what) > 0 && t.Chained() {
			list = append(list, Element{Treatment: text})
		}
		for _, e := range what {
			e.Treatment = text
			list = append(list, e)
		}
	}
	if b.Enforcer() != fsm.EnforcerCore {
		return nil
	}
	kind := l.kindOf(b)
	if kind == fsm.Drop {
		d := fsm.Both
		if b.Direction == fsm.In || b.Direction == fsm.Out {
			d = b.Direction
		}
		put(id.all(), Terms{Kind: fsm.Drop, Direction: d})
		return list
	}
	for _, d := range directions(b.Direction) {
		t := Terms{Kind: kind, Direction: d}
		switch kind {
		case fsm.Limit:
			t.BlockID, t.Rate = b.ID, b.Rate
			put(id.once, t)
		case fsm.Ports:
			for ranges := range slices.Chunk(b.Ports, maxRanges) {
				t.BlockID, t.Ports = b.ID, ranges
				put(id.all(), t)
			}
		default:
			put(id.all(), t)
		}
		if kind == fsm.Redirect && d == fsm.In {
			put(id.visited, Terms{Kind: Page, Port: l.PagePort})
		}
	}
	return list
}

// answering returns the elements that the kernel needs to answer packets in the place of guests: for a bridge port, the MAC address of the
// bridge; for a guest on this node, its MAC addresses and taps; for an absent guest, its MAC addresses.
func (l Local) answering(g *protectedSet, guest, port string) []Element {
	var list []Element
	if mac, ok := l.Bridges.Lookup(port); ok && port != "" && len(port) <= maxTapBytes {
		list = append(list, Element{Tap: port, Treatment: Terms{Kind: Bridge, Bridge: mac}.Treatment()})
	}
	here := Terms{Kind: Here}.Treatment()
	for _, n := range l.NICs.Get(guest) {
		if g.allows(n.MAC) {
			list = append(list, Element{MAC: n.MAC, Treatment: here})
		}
		if g.allowsTap(n.Tap) {
			list = append(list, Element{Tap: n.Tap, Treatment: here})
		}
	}
	for _, mac := range l.Absent.Get(guest) {
		if g.allows(mac) {
			list = append(list, Element{MAC: mac, Treatment: here})
		}
	}
	return list
}
