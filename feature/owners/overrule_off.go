package owners

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// reportedAddress is an address of a live service, and the id of that service's VM.
type reportedAddress struct {
	prefix netip.Prefix
	vm     string
}

// keptForOffVMs finds the parts of a declared prefix that billing has overruled for a VM that has no assignments now, as while it is off.
// If the declaration counted meanwhile, its VM's block would cut off the real holder at each start. found has the other findings.
//
// A VM that is off never overrules anything new, because it may be deleted, and its service forgotten.
func (p *platforms) keptForOffVMs(vm *fsm.VM, declared netip.Prefix, found []finding) (kept []finding) {
	for _, o := range vm.Overruled {
		isFound := slices.ContainsFunc(found, func(f finding) bool { return f.Prefix == o.Prefix })
		_, regained := vm.Assigned(o.Prefix)
		if o.Source != fsm.SourceBilling || !declared.Overlaps(o.Prefix) || isFound || regained {
			continue
		}
		for _, a := range p.reported() {
			if a.vm != vm.ID && a.prefix.Overlaps(o.Prefix) {
				kept = append(kept, finding{o, "VM " + a.vm})
				break
			}
		}
	}
	return kept
}

// reportedAddresses returns the addresses that would count for the VMs of their services if all of those were running.
func reportedAddresses(view *fsm.View) (all []reportedAddress) {
	check := syncstate.NewAddressCheck(view)
	for o, s := range syncstate.WithAddresses(view) {
		vm, known := view.VM(s.VM)
		if run := syncstate.RunOf(view, o); !known || run.TokenDeleted(view) {
			continue
		}
		accepted, _ := check.Accept(&s, vm) // feature/billing reports the refusals
		for _, prefix := range accepted {
			all = append(all, reportedAddress{prefix, vm.ID})
		}
	}
	return all
}
