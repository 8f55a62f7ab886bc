package syncstate

import (
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// AccountConflict returns another billing system whose client has an account, or "" if there is none. merged is true if the account also
// has a VM of this system. Two systems mean the same customer if both have a service for one of the account's VMs, or if an admin says so.
func (r *Run) AccountConflict(view *fsm.View, account string) (other string, merged bool) {
	others, agreeing := map[string]bool{}, map[string]bool{}
	for vm := range view.VMsOf(account) {
		systems := systemsOfOwner(view, vm)
		ours := slices.ContainsFunc(systems, func(s Run) bool { return s.Actor == r.Actor })
		merged = merged || ours
		for _, s := range systems {
			if ours || s.SharesClients && r.SharesClients {
				agreeing[s.Actor] = true
			} else if vm.State != fsm.VMGone || !s.TokenDeleted(view) {
				others[s.Actor] = true
			}
		}
	}
	for _, actor := range slices.Sorted(maps.Keys(others)) {
		if !agreeing[actor] {
			return actor, merged
		}
	}
	return "", merged
}

// systemsOfOwner returns the billing systems in which a VM's owner has a service for it.
func systemsOfOwner(view *fsm.View, vm *fsm.VM) (systems []Run) {
	services, unconfirmed := BoundTo(view, vm), vm.ConfirmedOwner() == ""
	if unconfirmed {
		services = ServicesOf(view, vm.ID)
	}
	for o, s := range services {
		if s.Client == vm.Owner && (!unconfirmed || s.HadPredecessorOf(vm)) {
			systems = append(systems, RunOf(view, o))
		}
	}
	return systems
}

// SystemsBilling returns, by actor, the billing systems that have a live service of an account, except those whose token was deleted.
func SystemsBilling(view *fsm.View, account string) map[string]Run {
	systems := map[string]Run{}
	for o := range liveServicesByClient.Objects(view, account) {
		if run := RunOf(view, o); run.Actor != "" && !run.TokenDeleted(view) {
			systems[run.Actor] = run
		}
	}
	return systems
}

// TokenDeleted reports whether the sync's caller was a token that no longer exists.
func (r *Run) TokenDeleted(view *fsm.View) bool {
	name, isToken := strings.CutPrefix(r.Actor, "token:")
	_, exists := view.Token(name)
	return isToken && !exists
}
