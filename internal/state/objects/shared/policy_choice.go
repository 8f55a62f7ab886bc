package shared

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// MustBeNamed reports whether a policy applies to a kind only if it names that kind. Policies for all kinds are meant for attacks: they
// must not block a customer who has only used much traffic, or who has had no time to answer a report.
func MustBeNamed(kind string) bool { return incident.IsQuota(kind) || incident.IsReport(kind) }

// Rank says how specific a policy is for an incident of a VM and its account, or returns 0 if it does not apply. A policy for the VM ranks
// above one for its account, and that above one for all. Among those, one that names the kind ranks above one for all kinds. The policy
// with the highest rank responds, and among equals the first by name.
func (p *Policy) Rank(vm, account, kind string) int {
	rank := 1
	switch {
	case slices.Contains(p.On, kind):
		rank++
	case len(p.On) > 0, MustBeNamed(kind), kind == incident.Spread: // one incident of a network acts on many customers
		return 0
	}
	switch {
	case p.VM != "" && p.VM != vm, p.Account != "" && p.Account != account:
		return 0
	case p.VM != "":
		rank += 4
	case p.Account != "":
		rank += 2
	}
	return rank
}

// PolicyFor returns the policy that would respond to an incident of a VM or an account. Its name is empty if there is none.
func PolicyFor(view *fsm.View, target fsm.Target, kind string) (name string, best Policy) {
	if vm, known := view.VM(target.VM); known {
		target.Account = vm.Owner
	}
	highest := 0
	for o, p := range Policies.All(view) {
		if rank := p.Rank(target.VM, target.Account, kind); rank > highest {
			name, best, highest = o.ID, p, rank
		}
	}
	return name, best
}
