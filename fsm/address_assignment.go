package fsm

import (
	"cmp"
	"net/netip"
	"slices"
)

// Assignment is an address or prefix that a platform has given to a VM.
//
// A block of the VM never matches packets by an assigned address; it closes the VM's interfaces. The platform can give the address to
// another customer at any moment, and the fleet learns that only afterwards.
type Assignment struct {
	Prefix netip.Prefix `pb:"1" audit:"prefix"`
	Source string       `pb:"2,intern" audit:"source"` // SourceHypervisor, SourceBilling, or the name of an API such as "neutron"
	Use    AddressUse   `pb:"3,required" audit:"use"`
}

// SourceHypervisor is the source of the assignments that an inventory driver reports.
const SourceHypervisor = "hypervisor"

// SourceBilling is the source of the addresses that a billing system reports for a VM's service. They may be stale or mistyped.
const SourceBilling = "billing"

// SourceTrustedBilling repeats those addresses from SourceBilling that an admin trusts, and that no other VM has. They have UseAllowed, so
// they give the VM nothing but anti-spoofing and the page of a redirect.
const SourceTrustedBilling = "billing-trusted"

// AddressUse says how a VM uses an assigned address.
type AddressUse string

// The uses of an address.
const (
	UseOnNIC      AddressUse = "nic"        // the VM holds it, and its own packets carry it
	UseTranslated AddressUse = "translated" // the VM holds it, but NAT replaces it before packets reach the VM
	// UseAllowed only lets the VM's packets pass anti-spoofing. Its customer may have chosen the address, so it does not identify the VM.
	UseAllowed AddressUse = "allowed"
)

func addressUses() []AddressUse { return []AddressUse{UseOnNIC, UseTranslated, UseAllowed} }

// Held reports whether the assignment makes the VM a holder of the address.
func (a Assignment) Held() bool { return a.Use != UseAllowed }

// StartsAntiSpoofing reports whether this assignment makes anti-spoofing check the VM's IP addresses. Only a source that knows all of them
// may do that. An address from another source is allowed, but a VM that has only such addresses is checked by its MAC address alone.
func (a Assignment) StartsAntiSpoofing() bool {
	return a.Use != UseTranslated && !IsPartialSource(a.Source)
}

// IsPartialSource reports whether a source of assignments may know only some of a VM's addresses.
func IsPartialSource(source string) bool {
	return source == SourceHypervisor || source == SourceBilling
}

// TrustedAddresses returns the VM's addresses from SourceTrustedBilling.
func (v *VM) TrustedAddresses() (trusted []netip.Prefix) {
	for _, a := range v.Assignments {
		if a.Source == SourceTrustedBilling {
			trusted = append(trusted, a.Prefix)
		}
	}
	return trusted
}

// Overruled is a part of a VM's declared addresses that a platform controls. The declaration stays, but has no effect there.
type Overruled struct {
	Prefix netip.Prefix `pb:"1" audit:"prefix"`
	Source string       `pb:"2,intern" audit:"source"`
	// Taken is true if the platform has assigned the addresses to another VM or to an account.
	Taken bool `pb:"3" audit:"taken"`
}

// HeldAddresses returns the addresses for which the VM answers: its OwnAddresses, and those that a platform has assigned to it. Use it to
// attribute an address, never to match packets. The caller owns the result.
func (v *VM) HeldAddresses() []netip.Prefix { return v.withAssigned(v.OwnAddresses()) }

// UnassignedAddresses is AllAddresses without those that only an Assignment gives to the VM.
func (v *VM) UnassignedAddresses() []netip.Prefix { return v.addresses(true) }

// WithoutReported returns the VM without its assignments from SourceBilling. Use it wherever an address could weaken a block or a
// protection. The result must not be changed.
func (v *VM) WithoutReported() *VM {
	reported := func(a Assignment) bool { return a.Source == SourceBilling }
	if !slices.ContainsFunc(v.Assignments, reported) {
		return v
	}
	vm := *v
	vm.Assignments = slices.DeleteFunc(slices.Clone(v.Assignments), reported)
	return &vm
}

func (v *VM) withAssigned(all []netip.Prefix) []netip.Prefix {
	if len(v.Assignments) == 0 {
		return all
	}
	for _, a := range v.Assignments {
		if a.Held() {
			all = append(all, a.Prefix)
		}
	}
	return sortedSet(all, comparePrefix)
}

// Assigned returns an assignment by which the VM holds some address of a prefix.
func (v *VM) Assigned(p netip.Prefix) (Assignment, bool) {
	for _, a := range v.Assignments {
		if a.Held() && a.Prefix.Overlaps(p) {
			return a, true
		}
	}
	return Assignment{}, false
}

// appendNotOverruled appends the parts of p that are not overruled.
func appendNotOverruled(list []netip.Prefix, p netip.Prefix, overruled []Overruled) []netip.Prefix {
	var inside []Overruled
	for _, o := range overruled {
		switch {
		case !o.Prefix.Overlaps(p):
		case o.Prefix.Bits() <= p.Bits():
			return list
		default:
			inside = append(inside, o)
		}
	}
	if len(inside) == 0 {
		return append(list, p)
	}
	bytes := p.Addr().AsSlice()
	bytes[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upperHalf, _ := netip.AddrFromSlice(bytes)
	list = appendNotOverruled(list, netip.PrefixFrom(p.Addr(), p.Bits()+1), inside)
	return appendNotOverruled(list, netip.PrefixFrom(upperHalf, p.Bits()+1), inside)
}

// compareAssignment puts held addresses first, so that addresses of the customer's choice can't push them beyond the limit.
func compareAssignment(a, b Assignment) int {
	return cmp.Or(cmp.Compare(a.Source, b.Source),
		slices.Index(addressUses(), a.Use)-slices.Index(addressUses(), b.Use), comparePrefix(a.Prefix, b.Prefix))
}
