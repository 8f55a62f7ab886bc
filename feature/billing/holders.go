package billing

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// contested replaces the VM's id in holders if several VMs claim the same or overlapping prefixes.
const contested = ""

// holders has the VM that claims each prefix.
type holders map[netip.Prefix]string

func (h holders) claim(p netip.Prefix, vm string) {
	if holder, known := h[p]; known && holder != vm {
		vm = contested
	}
	h[p] = vm
}

// markOverlaps must be called after the last claim.
func (h holders) markOverlaps() {
	sorted := slices.SortedFunc(maps.Keys(h), netip.Prefix.Compare) // a network precedes its parts
	var around, overlapping []netip.Prefix
	for _, p := range sorted {
		around = slices.DeleteFunc(around, func(outer netip.Prefix) bool { return !outer.Overlaps(p) })
		for _, outer := range around {
			if h[outer] != h[p] {
				overlapping = append(overlapping, outer, p)
			}
		}
		around = append(around, p)
	}
	for _, p := range overlapping {
		h[p] = contested
	}
}

// holdersOfAddresses returns who has or may have which address. reported has the addresses of all services, by VM. A declaration that is
// overruled counts too: if billing has a typo, the page of a debtor must not take a paying customer's visitors.
func holdersOfAddresses(view *fsm.View, reported map[string][]netip.Prefix) holders {
	all := holders{}
	for vm := range view.VMs("") {
		if vm.State == fsm.VMGone {
			continue
		}
		for _, p := range slices.Concat(vm.WithoutReported().AllAddresses(), vm.Declared) {
			all.claim(p, vm.ID)
		}
	}
	for vm, prefixes := range reported {
		for _, p := range prefixes {
			all.claim(p, vm)
		}
	}
	all.markOverlaps()
	return all
}
