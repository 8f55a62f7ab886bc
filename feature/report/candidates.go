package report

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/text"
)

const maxCandidates = 5

// listCandidates returns the end of a sentence for the person who has to decide.
func listCandidates(names []string) string {
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return "; candidates: " + text.FirstFew(slices.Compact(names), maxCandidates, ", ")
}

// holderName has no label, with which a customer could point to somebody else.
func holderName(c *tenancy.Change) string {
	switch {
	case c.Account:
		return "the account " + c.Owner
	case c.Owner == "":
		return "VM " + c.VM
	}
	return "VM " + c.VM + " of " + c.Owner
}

func periodCandidates(periods []tenancy.Period) string {
	names := make([]string, 0, len(periods))
	for i := range periods {
		names = append(names, holderName(&periods[i].Change))
	}
	return listCandidates(names)
}

// behindNAT lists those of some VMs that had no public address of the claim's family at its time, and so sent through a shared one.
func (r *registry) behindNAT(vms iter.Seq[*fsm.VM], c claim) string {
	var periods []tenancy.Period
	for vm := range vms {
		if p, existed := r.history.Then(vm.ID, c.last); existed && !r.hasPublicAddress(&p, c) {
			periods = append(periods, p)
		}
	}
	return periodCandidates(periods)
}

// hinting lists the VMs that have an address only as a hint.
func (r *registry) hinting(p netip.Prefix) string {
	var names []string
	for vm := range r.view.VMsWithin(p) {
		if change := tenancy.Of(vm); !slices.ContainsFunc(change.Addresses, p.Overlaps) {
			names = append(names, holderName(&change))
		}
	}
	return listCandidates(names)
}
