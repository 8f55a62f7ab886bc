package services

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// A client takes over a running VM with a new order. For a while, the VM then has services of two clients.

// counts reports whether the service's state decides about the block of its VM.
func (s *service) counts() bool {
	return s.Claim != "" && !s.vm.SoldAt.After(s.LostAt) || !ownedByOther(s.vm, s.Client)
}

// decideClaims lets services count for a VM that another client of this billing system owns.
func (p *planner) decideClaims() {
	for _, s := range p.services {
		switch {
		case s.State == syncstate.Ended:
		case s.current:
			s.Claim = p.claimOf(s, s.wanted)
			if s.Claim == "" || s.vm != nil || s.wanted == nil {
				continue
			}
			if p.isFresh(s) {
				p.keepVM(s, s.wanted)
			} else {
				p.attach(s, s.wanted)
				s.Match = syncstate.Unmatched
			}
		case s.VM == "":
			if named := p.find(s.Name); len(named) == 1 && s.namedInLifeOf(named[0]) {
				p.countUnreported(s, named[0])
			}
		}
	}
}

// countUnreported lets an unbound order that the report does not have count for the VM that it names, if it has a claim. It can gain one
// when another service stops paying for the VM: that report may be the first to show that the other service is the owner's.
func (p *planner) countUnreported(s *service, vm *fsm.VM) {
	stopsPaying := func(other *service) bool { return other.current && other.State != syncstate.Active }
	if s.Claim == "" && ownedByOther(vm, s.Client) && slices.ContainsFunc(p.byVM[vm.ID], stopsPaying) {
		s.Claim = p.claimOf(s, vm)
	}
	if s.Claim != "" {
		p.keepVM(s, vm)
	}
}

// isFresh reports whether an order may still mean the next VM with its id, which the hypervisor has not listed yet.
func (p *planner) isFresh(s *service) bool { return p.Now.Sub(s.LostAt) < retention.ClaimTime }

// bindMissedClaim binds an order to the deleted VM on which it had a claim. A frequent cron job would have done that in the VM's life.
// Otherwise the order would pass for that of the next customer, and a reinstallation would end the machine's blocks.
func (p *planner) bindMissedClaim(s *service) {
	if !s.current || s.State == syncstate.Ended || s.VM != "" || s.Claim != syncstate.Takeover || s.line.VM != s.Name {
		return
	}
	vm, known := p.View.VM(s.Name)
	if !known || vm.SoldAt.After(s.LostAt) || vm.IDReusedAt.After(s.LostAt) {
		return
	}
	gone, next := vm.GoneAt, p.Now
	if vm.Predecessor != nil {
		gone, next = vm.Predecessor.GoneAt, vm.Predecessor.Since
	} else if vm.State != fsm.VMGone || p.mayBeOff(vm) {
		return
	}
	if gone.After(s.LostAt) && next.Sub(s.LostAt) >= retention.MaxInstallTime { // sooner, the order may be for the next VM
		s.VM, s.Life = vm.ID, vm.Life
	}
}

// namedInLifeOf reports whether an unbound service came to name a VM while that existed, or was being created.
func (s *service) namedInLifeOf(vm *fsm.VM) bool {
	return cmp.Or(vm.AppearedAt, vm.IDReusedAt).Sub(s.LostAt) < retention.MaxInstallTime
}

// claimOf returns why a service counts for another client's VM, or "" if it does not. vm is nil if the service names no such VM.
func (p *planner) claimOf(s *service, vm *fsm.VM) syncstate.Claim {
	earlier := s.stored.Claim
	if s.Name != s.stored.Name {
		earlier = ""
	}
	if s.vm == nil && vm == nil && s.VM != "" { // its VM may be in the middle of a reinstallation
		return earlier
	}
	if vm == nil && s.followsUnconfirmedVM() {
		return earlier
	}
	if vm == nil || !p.report.SetOwners || vm.SoldAt.After(s.LostAt) || s.vm != nil && s.vm != vm {
		return ""
	}
	change := cmp.Or(vm.ServiceMove, vm.Sale)
	switch {
	case s.Outlived(vm):
		return ""
	case s.vm != nil && change != nil && change.ByBilling && change.Seller == s.Client:
		return syncstate.FormerOwner
	case s.vm != nil:
		return earlier
	case vm.State == fsm.VMGone && !p.namesOffVM(s.Name, vm):
		return ""
	case !s.Identifies(p.View, vm), !s.namedInLifeOf(vm), earlier == "" && !p.isNewerOrder(s, vm):
		return ""
	}
	p.plan.Contested = append(p.plan.Contested, vm)
	switch platformOwns, answered := p.PlatformOwns[vm.ID]; {
	case !answered:
		return earlier
	case platformOwns:
		return ""
	}
	return syncstate.Takeover
}

// followsUnconfirmedVM reports whether a service has followed a reinstallation that is about to get another client as its owner again.
func (s *service) followsUnconfirmedVM() bool {
	return s.vm != nil && s.HadPredecessorOf(s.vm) && s.vm.ConfirmedOwner() == "" && s.vm.Owner != "" && s.vm.Owner != s.Client
}

// isNewerOrder reports whether a VM's owner has a service for it that is older than s. If the fleet has not seen s come, the ids tell:
// a forgotten order for an earlier VM with this id has a lower number.
func (p *planner) isNewerOrder(s *service, vm *fsm.VM) bool {
	justNamed := s.Name != s.stored.Name && !p.State.QueriedAt.IsZero()
	return slices.ContainsFunc(p.byVM[vm.ID], func(old *service) bool {
		ofOwner := old.Client == vm.Owner || vm.ServiceMove != nil && vm.ServiceMove.Seller == old.Client || p.hasCorrectedAccount(old, vm)
		return ofOwner && (justNamed || s.hasHigherID(old))
	})
}

// hasCorrectedAccount reports whether a service's client has owned a VM, and it was not sold since. If it has another owner now, staff
// have corrected the account, which billing may report only at its next cron run.
func (p *planner) hasCorrectedAccount(s *service, vm *fsm.VM) bool {
	if s.object == nil || s.Client == "" || vm.Sale != nil && vm.Sale.Index > s.object.Revision {
		return false
	}
	return p.OwnerAt(vm, s.object.ChangedAt) == s.Client
}

// hasHigherID is false unless both ids are numbers.
func (s *service) hasHigherID(other *service) bool {
	own, _ := strconv.Atoi(s.ID)
	theirs, err := strconv.Atoi(other.ID)
	return err == nil && own > theirs
}

// takeovers returns the transfers of VMs that another client's service names, and for which their owner no longer pays.
func (p *planner) takeovers() (changes []OwnerChange) {
	claims, paidByOwner := map[string]int{}, map[*fsm.VM]bool{}
	for _, s := range p.services {
		if s.vm != nil && s.State == syncstate.Active && !ownedByOther(s.vm, s.Client) {
			paidByOwner[s.vm] = true
		}
	}
	for _, s := range p.services {
		if !s.mayTakeOver() || p.isForgotten(s) {
			continue
		}
		claims[s.wanted.ID]++
		paysInstead := s.Claim == syncstate.Takeover && s.State == syncstate.Active && !paidByOwner[s.wanted]
		if p.isFresh(s) || !paysInstead && (p.rival(s, s.wanted) != nil || !p.ownerHasLeft(s.wanted)) {
			continue
		}
		c := OwnerChange{Result: s.result, VM: s.wanted, Client: s.Client}
		if reported := (syncstate.Service{Name: s.line.VM, TrustedName: s.TrustedName}); !reported.Identifies(p.View, s.wanted) {
			c.Refusal = "the service has neither its id nor its public address; change the owner with palisade vm set"
		}
		changes = append(changes, c)
	}
	for i := range changes {
		if claims[changes[i].VM.ID] > 1 {
			changes[i].Refusal = "several services name it; end or correct the wrong ones"
		}
	}
	return changes
}

// mayTakeOver reports whether a service can get the VM that it names from another owner. It never undoes a sale by staff.
func (s *service) mayTakeOver() bool {
	switch {
	case s.wanted == nil || s.wanted.State == fsm.VMGone || s.State == syncstate.Ended:
		return false
	case s.Claim == syncstate.FormerOwner:
		return s.State == syncstate.Active
	}
	return s.Claim == syncstate.Takeover || s.vm != s.wanted && s.namedInLifeOf(s.wanted) && !s.wanted.SoldAt.After(s.LostAt)
}

// isForgotten reports whether a suspended service is older than the order of the VM's owner, and so was for an earlier VM with that id.
func (p *planner) isForgotten(s *service) bool {
	isNewer := func(other *service) bool { return other.Client == s.wanted.Owner && other.hasHigherID(s) }
	return s.Claim == "" && s.State == syncstate.Suspended && slices.ContainsFunc(p.byVM[s.wanted.ID], isNewer)
}

// paysForDebtor reports whether a service has kept its own VM, but now names one that is blocked for another client's debt.
func (p *planner) paysForDebtor(s *service) bool {
	if s.vm == nil || s.wanted == nil || s.vm == s.wanted {
		return false
	}
	return slices.ContainsFunc(p.byVM[s.wanted.ID], func(other *service) bool { return other.State == syncstate.Suspended })
}

// ownerHasLeft reports whether a VM's owner had services for it, and all have ended or are bound to other VMs now.
func (p *planner) ownerHasLeft(vm *fsm.VM) (left bool) {
	for _, s := range syncstate.ServicesOf(p.View, vm.ID) {
		switch {
		case s.Client != vm.Owner:
		case s.VM != "" && s.VM != vm.ID:
			left = left || s.PreviousVM == vm.ID && s.PreviousLife == vm.Life
		case s.State != syncstate.Ended:
			return false
		case s.VM == vm.ID && s.WasBoundTo(vm):
			left = true
		}
	}
	return left
}
