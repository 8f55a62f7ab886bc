package report

import (
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// addressIndex finds the VMs that have ever had an address. History.Had reads all VMs, which is too slow for each row of a table.
type addressIndex struct {
	vms      map[netip.Prefix][]string
	lengths  map[int]bool  // of the prefixes
	starts   []netip.Addr  // of the prefixes, sorted
	networks *netipx.IPSet // the hoster's own

	hasNetworks bool
}

// addresses returns the index of the history, which it builds at the first call.
func (r *registry) addresses() *addressIndex {
	if r.index != nil {
		return r.index
	}
	x := &addressIndex{vms: map[netip.Prefix][]string{}, lengths: map[int]bool{}}
	for vm, changes := range r.history.All() {
		for i := range changes {
			for _, p := range changes[i].Addresses {
				p = p.Masked()
				x.vms[p], x.lengths[p.Bits()], x.starts = append(x.vms[p], vm), true, append(x.starts, p.Addr())
			}
		}
	}
	slices.SortFunc(x.starts, netip.Addr.Compare)
	var networks netipx.IPSetBuilder
	for _, p := range shared.OwnPrefixes(r.view) {
		networks.AddPrefix(p)
		x.hasNetworks = true
	}
	x.networks, _ = networks.IPSet() // it leaves out what is not valid
	r.index = x
	return x
}

func (x *addressIndex) vmsWith(address netip.Addr) (vms []string) {
	for bits := range x.lengths {
		if p, err := address.Prefix(bits); err == nil {
			vms = append(vms, x.vms[p]...)
		}
	}
	slices.Sort(vms)
	return slices.Compact(vms)
}

// overlaps reports whether a VM has had an address in a masked prefix.
func (x *addressIndex) overlaps(p netip.Prefix) bool {
	i, _ := slices.BinarySearchFunc(x.starts, p.Addr(), netip.Addr.Compare)
	return i < len(x.starts) && p.Contains(x.starts[i]) || len(x.vmsWith(p.Addr())) > 0
}

// periods returns the periods in which VMs had an address: VM by VM, the latest first.
func (r *registry) periods(address netip.Addr) (all []tenancy.Period) {
	for _, vm := range r.addresses().vmsWith(address) {
		for _, p := range slices.Backward(r.history.Periods(vm)) {
			if slices.ContainsFunc(p.Addresses, single(address).Overlaps) {
				all = append(all, p)
			}
		}
	}
	return all
}
