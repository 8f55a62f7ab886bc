package antispoof

import (
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// whyPrivatePass continues "since" in the description of a VM.
const whyPrivatePass = "only billing names its addresses, private ones pass too; declare its addresses to check those"

// privateSources returns the private addresses that can't reach the internet. Shared networks are left out: their addresses are those of
// nodes, or identify one VM.
func privateSources(view *fsm.View) []netip.Prefix {
	var private, unroutable netipx.IPSetBuilder
	for _, n := range slices.Backward(view.Networks()) { // the smallest network decides
		if n.Shared {
			private.RemovePrefix(n.Prefix)
		} else {
			private.AddPrefix(n.Prefix)
		}
	}
	for _, p := range addrscope.PrivateRanges() {
		unroutable.AddPrefix(p)
	}
	within, _ := unroutable.IPSet() // the prefixes are valid
	private.Intersect(within)
	set, _ := private.IPSet()
	return set.Prefixes()
}

// startedOnlyByBilling reports whether billing's trusted addresses are the only reason in the state to check a VM's IP addresses.
func startedOnlyByBilling(vm *fsm.VM) bool {
	if len(vm.TrustedAddresses()) == 0 {
		return false
	}
	without := *vm
	without.Assignments = slices.DeleteFunc(slices.Clone(vm.Assignments), func(a fsm.Assignment) bool {
		return a.Source == fsm.SourceTrustedBilling
	})
	return !startsCheck(termsOf(&without).Prefixes)
}

// startsCheck reports whether these addresses of a VM are enough to check its IP addresses.
func startsCheck(prefixes []netip.Prefix) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() })
}
