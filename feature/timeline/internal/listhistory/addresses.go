package listhistory

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// Addresses are sorted prefixes, none of which is inside another. So are all slices of prefixes in this package.
type Addresses []netip.Prefix

// NewAddresses sorts prefixes, and leaves out those that are invalid or inside others.
func NewAddresses(prefixes []netip.Prefix) Addresses {
	var sorted, out Addresses
	for _, p := range prefixes {
		if p.IsValid() {
			sorted = append(sorted, p.Masked())
		}
	}
	slices.SortFunc(sorted, netip.Prefix.Compare)
	for _, p := range sorted {
		if len(out) == 0 || !out[len(out)-1].Overlaps(p) {
			out = append(out, p)
		}
	}
	return out
}

// Overlap reports whether one of the prefixes overlaps p.
func (a Addresses) Overlap(p netip.Prefix) bool { return len(overlapping(a, p)) > 0 }

// overlapping returns the part of sorted that overlaps p.
func overlapping(sorted []netip.Prefix, p netip.Prefix) []netip.Prefix {
	begin, _ := slices.BinarySearchFunc(sorted, p.Addr(), func(e netip.Prefix, a netip.Addr) int { return e.Addr().Compare(a) })
	if begin > 0 && sorted[begin-1].Overlaps(p) {
		begin--
	}
	end := begin
	for end < len(sorted) && sorted[end].Overlaps(p) {
		end++
	}
	return sorted[begin:end]
}

// intersect returns the addresses that are in both a and b.
func intersect(a, b []netip.Prefix) (both []netip.Prefix) {
	for _, p := range a {
		for _, other := range overlapping(b, p) {
			if other.Bits() < p.Bits() {
				other = p
			}
			both = append(both, other)
		}
	}
	return both
}

// subtract returns the addresses of a that are not in b.
func subtract(a, b []netip.Prefix) (rest []netip.Prefix) {
	for _, p := range a {
		rest = slices.AppendSeq(rest, fsm.Carve(p, overlapping(b, p)))
	}
	return rest
}

// entriesIn returns the entries of a set that overlap the addresses. It stops after more than maxEntries.
func (a Addresses) entriesIn(set fsm.PrefixSet) (entries []netip.Prefix) {
	for _, p := range a {
		if entry, covered := set.Covering(p); covered {
			entries = append(entries, entry)
			continue
		}
		for entry := range set.Within(p) {
			if entries = append(entries, entry); len(entries) > maxEntries {
				return entries
			}
		}
	}
	return slices.Compact(entries)
}
