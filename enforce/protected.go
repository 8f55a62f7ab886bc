package enforce

import (
	"maps"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
)

// protectedSet has the prefixes and VMs that no kernel may block, for one view and one node.
type protectedSet struct {
	addresses *netipx.IPSet
	ranges    []netipx.IPRange // of addresses, sorted, for lookups
	macs      map[fsm.MAC]string
	gateways  []fsm.MAC // of this node
	// vms has the notes of protected VMs by id; vmMACs and vmTaps have their MAC addresses and taps. Their IP addresses are in addresses.
	vms    map[string]string
	vmMACs map[fsm.MAC]struct{}
	vmTaps map[string]struct{}
}

func newProtectedSet(v *fsm.View, l Local) *protectedSet {
	g := &protectedSet{macs: v.ProtectedMACs(), vms: v.ProtectedVMs(), vmMACs: make(map[fsm.MAC]struct{}), vmTaps: make(map[string]struct{})}
	g.gateways = l.GatewayMACs
	var b netipx.IPSetBuilder
	for _, p := range Protected(v, l) {
		b.AddPrefix(p)
	}
	for id := range g.vms {
		for _, e := range elementsOfVM(v, l, id) {
			switch {
			case e.Tap != "":
				g.vmTaps[e.Tap] = struct{}{}
			case !e.Prefix.IsValid():
				g.vmMACs[e.MAC] = struct{}{}
			}
		}
	}
	g.addresses, _ = b.IPSet() // the only error is that of a prefix that is not valid
	g.ranges = g.addresses.Ranges()
	return g
}

// Protected returns the prefixes that a node never drops, in no particular order. They may overlap.
func Protected(v *fsm.View, l Local) []netip.Prefix {
	var list []netip.Prefix
	put := func(p netip.Prefix) {
		if p = plain(p); p.IsValid() {
			list = append(list, p)
		}
	}
	for _, g := range v.ProtectedPrefixes() {
		put(g.Prefix)
	}
	for _, g := range l.Guards {
		put(g)
	}
	for id := range v.ProtectedVMs() {
		for _, e := range elementsOfVM(v, l, id) {
			put(e.Prefix)
		}
	}
	return list
}

func (g *protectedSet) equal(o *protectedSet) bool {
	return g.addresses.Equal(o.addresses) && maps.Equal(g.macs, o.macs) && maps.Equal(g.vms, o.vms) &&
		maps.Equal(g.vmMACs, o.vmMACs) && maps.Equal(g.vmTaps, o.vmTaps)
}

// without appends to list the parts of p that are not protected.
func (g *protectedSet) without(list []Element, p netip.Prefix) []Element {
	if p = plain(p); p.Bits() <= 0 {
		return list
	}
	if !g.overlaps(p) {
		return append(list, Element{Prefix: p})
	}
	var b netipx.IPSetBuilder
	b.AddPrefix(p)
	b.RemoveSet(g.addresses)
	left, _ := b.IPSet()
	for _, part := range left.Prefixes() {
		list = append(list, Element{Prefix: part})
	}
	return list
}

// plain returns the prefix as packets have it: IPv4 instead of IPv4-mapped IPv6, and without zone and host bits. It returns the zero Prefix
// for an invalid one.
func plain(p netip.Prefix) netip.Prefix {
	if a := p.Addr(); a.Is4In6() && p.Bits() >= 96 {
		p = netip.PrefixFrom(a.Unmap(), p.Bits()-96)
	}
	return p.Masked()
}

// allows reports whether a hardware address may be blocked. Not allowed are those of nodes, gateways and protected VMs, and multicast and
// broadcast, which would cut off everyone.
func (g *protectedSet) allows(m fsm.MAC) bool {
	const group = 1
	_, guarded := g.macs[m]
	_, ofVM := g.vmMACs[m]
	return !guarded && !ofVM && m != fsm.MAC{} && m[0]&group == 0 && !slices.Contains(g.gateways, m)
}

// allowsTap reports whether a tap may be blocked: not if it belongs to a protected VM, or if its name is not valid.
func (g *protectedSet) allowsTap(tap string) bool {
	_, guarded := g.vmTaps[tap]
	return !guarded && tap != "" && len(tap) <= maxTapBytes
}
