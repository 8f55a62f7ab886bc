package enforce

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
)

// String returns the element for people: an interface, a hardware address, an address or a prefix, and its treatment unless that drops
// everything.
func (e Element) String() string {
	switch {
	case e == Element{Treatment: e.Treatment}:
		return string(e.Treatment)
	case e.Treatment != "":
		return Element{Tap: e.Tap, MAC: e.MAC, Prefix: e.Prefix}.String() + " " + string(e.Treatment)
	case e.Tap != "":
		return e.Tap
	case !e.Prefix.IsValid():
		return e.MAC.String()
	case e.Prefix.IsSingleIP():
		return e.Prefix.Addr().String()
	default:
		return e.Prefix.String()
	}
}

// Compare orders elements: chains, taps, hardware addresses, then prefixes by family, address and length; then by treatment.
func (e Element) Compare(o Element) int {
	if e.rank() == rankPrefix && o.rank() == rankPrefix && e.Prefix.Addr() != o.Prefix.Addr() { // nearly all comparisons of a large change
		return e.Prefix.Addr().Compare(o.Prefix.Addr())
	}
	return cmp.Or(
		cmp.Compare(e.rank(), o.rank()),
		cmp.Compare(e.Tap, o.Tap),
		bytes.Compare(e.MAC[:], o.MAC[:]),
		cmp.Compare(e.Prefix.Bits(), o.Prefix.Bits()),
		cmp.Compare(e.Treatment, o.Treatment),
	)
}

// The ranks by which Compare orders elements first.
const (
	rankChain = iota
	rankTap
	rankMAC
	rankPrefix
)

func (e Element) rank() int {
	switch {
	case e.Tap != "":
		return rankTap
	case e.Prefix.IsValid():
		return rankPrefix
	case e.MAC != fsm.MAC{}:
		return rankMAC
	default:
		return rankChain
	}
}

// compact sorts elements and removes repeats.
func compact(list []Element) []Element {
	sortElements(list)
	return slices.Compact(list)
}

func sortElements(list []Element) { slices.SortFunc(list, Element.Compare) }

// Overlaps reports whether an element is for a prefix that overlaps one of the given prefixes.
func (e Element) Overlaps(prefixes []netip.Prefix) bool {
	return e.Prefix.IsValid() && slices.ContainsFunc(prefixes, e.Prefix.Overlaps)
}

// Without returns what is left of an element when the prefixes are cut out of it. cut is false if it does not overlap any of them.
func (e Element) Without(prefixes []netip.Prefix) (left []Element, cut bool) {
	if !e.Overlaps(prefixes) {
		return nil, false
	}
	var b netipx.IPSetBuilder
	b.AddPrefix(e.Prefix)
	for _, p := range prefixes {
		b.RemovePrefix(p)
	}
	set, _ := b.IPSet() // fails only for prefixes that are not valid
	for _, p := range set.Prefixes() {
		left = append(left, Element{Prefix: p, Treatment: e.Treatment})
	}
	return left, true
}
