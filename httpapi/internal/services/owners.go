package services

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/platform"
	"github.com/palisade/palisade/internal/retention"
	"github.com/palisade/palisade/internal/syncstate"
)

// fewTransfers is how many services can always move to other clients at once.
const fewTransfers = 5

// OwnerChange gives a VM to the client of its service.
type OwnerChange struct {
	Result  int // index in Plan.Results
	VM      *fsm.VM
	Client  string
	Refusal string // why the change can't be made, or ""
}

// IsTransfer reports whether the change takes the VM from another client.
func (c *OwnerChange) IsTransfer() bool { return c.VM.ConfirmedOwner() != "" }

// Op returns the op that makes the change.
func (c *OwnerChange) Op() fsm.Op {
	return fsm.DeclareVM{ID: c.VM.ID, Owner: c.Client, OwnerOnly: true, IfRevision: c.VM.Revision}
}

// clientOf returns the client to store for a reported service. A service that has moved keeps its former client while that one owns its
// VM. So it stays bound and can be suspended, and each report tries the transfer again.
func (p *planner) clientOf(s *service) string {
	vm, known := p.View.VM(s.VM)
	sameVM := known && (vm.Life == s.Life || s.WasBoundTo(vm)) && !s.namesNewVM(p.Now)
	if sameVM && s.Client != "" && vm.Owner == s.Client {
		return s.Client
	}
	return cmp.Or(s.line.Client, s.Client)
}

// decideOwners finds the bound VMs that lack an owner, and the VMs that have passed to another client.
func (p *planner) decideOwners() {
	var transfers []OwnerChange
	live := 0
	for _, s := range p.services {
		if s.State == syncstate.Ended {
			continue
		}
		live++
		switch {
		case !s.current || s.Match != syncstate.Bound || s.vm == nil || s.problem != "" || s.line.Client == "":
		case ownedBy(s.vm, s.Client) && s.line.Client != s.Client:
			transfers = append(transfers, OwnerChange{Result: s.result, VM: s.vm, Client: s.line.Client})
		case p.report.SetOwners && s.vm.ConfirmedOwner() == "" && p.provesOwner(s):
			p.plan.Owners = append(p.plan.Owners, OwnerChange{Result: s.result, VM: s.vm, Client: s.Client})
		}
	}
	if !p.report.Complete { // a transfer needs an answer of the VM's node, for which no payment should wait
		return
	}
	transfers = append(transfers, p.takeovers()...)
	for _, c := range transfers {
		switch {
		case !p.report.SetOwners:
			c.Refusal = "set_owners is off; change the owner with palisade vm set"
		case len(transfers) > max(live/2, fewTransfers, p.report.AllowLifting):
			c.Refusal = "most services have another client now; check account_prefix, or raise allow_lifting"
		}
		p.plan.Owners = append(p.plan.Owners, c)
	}
}

// takeovers returns the transfers of VMs that their owner's service has left, and that another client's service names.
func (p *planner) takeovers() (changes []OwnerChange) {
	claims := map[string]int{}
	for _, s := range p.services {
		if s.wanted == nil || s.wanted.State == fsm.VMGone || s.State == syncstate.Ended {
			continue
		}
		claims[s.wanted.ID]++
		// A fresh order may mean the next VM with this id, which the hypervisor has not listed yet.
		if p.Now.Sub(s.LostAt) < retention.ClaimTime || p.rival(s, s.wanted) != nil || !p.ownerHasLeft(s.wanted) {
			continue
		}
		c := OwnerChange{Result: s.result, VM: s.wanted, Client: s.Client}
		if !syncstate.Identifies(p.View, s.line.VM, s.wanted) {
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

// provesOwner reports whether a service's binding is enough to give its VM an owner.
func (p *planner) provesOwner(s *service) bool {
	if !syncstate.Identifies(p.View, s.Name, s.vm) {
		return false
	}
	earlier := s.vm.Predecessor
	switch {
	case earlier == nil || earlier.Owner == s.Client:
		return true
	case earlier.Owner == "": // a first owner would be billed for the earlier VM's traffic, so the question must be answered first
		return false
	}
	// Another owner frees the VM from the earlier one's blocks. A service that has named the id all along does not show a new customer.
	return p.isNewOrder(s, earlier.Since) && platform.Of(earlier.Owner) == ""
}

// isNewOrder reports whether a service is known to have got its VM field for the VM that has appeared at a time.
func (p *planner) isNewOrder(s *service, appeared time.Time) bool {
	switch {
	case s.object == nil: // the first complete report has services of any age
		return !p.report.Complete || !p.State.QueriedAt.IsZero()
	case s.stored.Name == "": // its field was empty, or staff have unbound it
		return s.stored.PreviousVM == "" && s.stored.AwaitsVM(appeared)
	}
	return s.stored.Name != s.Name || s.stored.AwaitsVM(appeared)
}
