package report

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// onlyByBilling reports whether nothing but a billing system's report gives an address to the VM of a period. The history starts no new
// period when only an address's source changes, so the VM itself answers for a period that lasts.
func (r *registry) onlyByBilling(p *tenancy.Period, address netip.Addr) bool {
	has := func(prefixes []netip.Prefix) bool { return slices.ContainsFunc(prefixes, single(address).Overlaps) }
	if vm, known := r.view.VM(p.VM); known && p.Until.IsZero() {
		return !has(vm.WithoutReported().HeldAddresses())
	}
	var sources []string
	for _, a := range p.Assigned {
		if has(a.Addresses) {
			sources = append(sources, a.Source)
		}
	}
	return slices.Equal(sources, []string{fsm.SourceBilling})
}

// laterHolder handles a claim from before its address was known, which is when the address has no holders. If the address's first holder
// after the claim already existed then, and had no known public address, it returns that VM's period, extended back to that time.
func (r *registry) laterHolder(c claim, holders []tenancy.Period) []tenancy.Period {
	later := slices.DeleteFunc(r.periods(c.address), func(p tenancy.Period) bool { return !p.At.After(c.last) })
	if len(holders) > 0 || len(later) == 0 {
		return nil
	}
	next := slices.MinFunc(later, func(a, b tenancy.Period) int { return a.At.Compare(b.At) })
	then, existed := r.history.Then(next.VM, c.first)
	switch {
	case !existed, then.Life != next.Life, r.hasPublicAddress(&then, c):
		return nil
	case then.Owner != "" && then.Owner != next.Owner: // billing names a VM's first owner together with its addresses
		return nil
	}
	next.At, next.Earlier = then.At, then.Earlier
	return []tenancy.Period{next}
}

// hasPublicAddress reports whether a period has a public address of a claim's family.
func (r *registry) hasPublicAddress(p *tenancy.Period, c claim) bool {
	return slices.ContainsFunc(p.Addresses, func(a netip.Prefix) bool { return a.Addr().Is4() == c.address.Is4() && !r.view.Private(a) })
}
