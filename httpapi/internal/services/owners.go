package services

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/platform"
)

// fewTransfers is how many services can always move to other clients at once.
const fewTransfers = 5

// OwnerChange gives a VM to the client of its service.
type OwnerChange struct {
	Result      int // index in Plan.Results
	VM          *fsm.VM
	Client      string
	SameService bool   // the service has moved to the client, as opposed to a new order
	Refusal     string // why the change can't be made, or ""
}

// IsTransfer reports whether the change takes the VM from another client.
func (c *OwnerChange) IsTransfer() bool { return c.VM.ConfirmedOwner() != "" }

// Op returns the op that makes the change.
func (c *OwnerChange) Op() fsm.Op {
	return fsm.DeclareVM{
		ID: c.VM.ID, Owner: c.Client, OwnerOnly: true, IfRevision: c.VM.Revision, ByBilling: true, SameService: c.SameService,
	}
}

// clientOf returns the client to store for a reported service. A service that has moved keeps its former client while that one owns its
// machine, also through a reinstallation. So it stays bound and can be suspended, and each report tries the transfer again.
func (p *planner) clientOf(s *service) string {
	reported := cmp.Or(s.line.Client, s.Client)
	if reported == s.Client || s.Client == "" {
		return reported
	}
	vm, known := p.View.VM(cmp.Or(s.VM, s.PreviousVM))
	if !known || vm.Owner != s.Client || vm.Life != s.Life && !s.WasBoundTo(vm) && !s.CameFrom(vm) {
		return reported
	}
	hasOtherVM := p.namesNewVM(s)
	if vm.State == fsm.VMGone {
		hasOtherVM = slices.ContainsFunc(p.find(s.line.VM), func(named *fsm.VM) bool { return ownedBy(named, reported) })
	}
	if hasOtherVM {
		return reported
	}
	return s.Client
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
		case !s.current || s.vm == nil || s.line.Client == "" || !p.speaksForVM(s):
		case ownedBy(s.vm, s.Client) && s.line.Client != s.Client:
			transfers = append(transfers, OwnerChange{Result: s.result, VM: s.vm, Client: s.line.Client, SameService: true})
		case p.report.SetOwners && s.vm.ConfirmedOwner() == "" && p.provesOwner(s):
			moved := s.vm.LastOwner != "" && s.vm.LastOwner == s.stored.Client
			p.plan.Owners = append(p.plan.Owners, OwnerChange{Result: s.result, VM: s.vm, Client: s.Client, SameService: moved})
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

// speaksForVM reports whether a service's client is to own its VM. Of services that share a VM, only a sole active one decides that.
func (p *planner) speaksForVM(s *service) bool {
	if s.Match != syncstate.Shared {
		return s.Match == syncstate.Bound && s.problem == ""
	}
	// A forgotten order has a lower number than the service that it shares a VM with.
	outranks := func(other *service) bool {
		return other != s && other.State != syncstate.Ended && (other.State == syncstate.Active || !s.hasHigherID(other))
	}
	return s.State == syncstate.Active && s.line.Error == "" && !slices.ContainsFunc(p.byVM[s.vm.ID], outranks)
}

// refuseForeignAccounts keeps VMs out of an account that a client of another billing system has.
func (p *planner) refuseForeignAccounts() {
	refusals := map[string]string{} // by client
	for i := range p.plan.Owners {
		c := &p.plan.Owners[i]
		if _, checked := refusals[c.Client]; !checked {
			refusals[c.Client] = ""
			if other, merged := p.State.AccountConflict(p.View, c.Client); other != "" && !merged {
				refusals[c.Client] = "a client of " + other + " has that account; give each billing system its own account_prefix"
			}
		}
		c.Refusal = cmp.Or(c.Refusal, refusals[c.Client])
	}
}

// provesOwner reports whether a service's binding is enough to give its VM an owner.
func (p *planner) provesOwner(s *service) bool {
	if !s.Identifies(p.View, s.vm) {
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
