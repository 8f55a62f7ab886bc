package successor

import (
	"cmp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// A billing system's service says more about two VMs than their names and addresses do.

// passedOn returns the record of a gone VM whose service has passed to a new VM that nobody else has. If that does not prove
// a reinstallation, staff are asked where a restriction for abuse or a permission depends on it.
func (p *planner) passedOn(gone *fsm.VM, f former) (next former, passed bool) {
	undecided := f.State == stateAlone || f.State == stateAsked && f.Why == "" || f.State == stateDeclined && f.VM != ""
	if !undecided || gone.State != fsm.VMGone {
		return f, false
	}
	for o, s := range syncstate.ServicesOf(p.view, cmp.Or(gone.OriginalID, gone.ID)) {
		heir, _ := p.view.VM(s.VM)
		if !s.CameFrom(gone) || !isThere(heir) || !s.WasBoundTo(heir) || heir.Predecessor != nil || heir.ID == gone.OriginalID {
			continue
		}
		declined := f.State == stateDeclined && f.VM == heir.ID
		if declined || otherCustomer(p.view, gone, heir) || len(newClients(p.view, gone, heir)) > 0 {
			continue
		}
		next = f
		next.Same = p.sharedTraits(gone, heir, f)
		isNew := p.isNew(gone, heir, f)
		if !isNew && f.Older != heir.ID { // its next reinstallation would make it look new
			f.Older = heir.ID
			return f, true
		}
		switch {
		case s.NeverHad != s.PreviousVM && isNew && p.identifies(&s, gone, heir, next.Same):
			next.State, next.By = stateFollows, syncstate.RunOf(p.view, o).Actor
		case f.State == stateAlone && needsAnswer(p.view, gone):
			next.State, next.By = stateAsked, ""
		default:
			continue
		}
		next.VM, next.Since, next.Service = heir.ID, p.now.UTC(), s.ID
		return next, true
	}
	return f, false
}

// reinstalledAs returns the VM to which the service of a gone one has passed, or nil.
func (p *planner) reinstalledAs(gone *fsm.VM) *fsm.VM {
	if gone.State != fsm.VMGone {
		return nil
	}
	for _, s := range syncstate.ServicesOf(p.view, gone.ID) {
		if heir, _ := p.view.VM(s.VM); s.CameFrom(gone) && s.NeverHad != gone.ID && isThere(heir) && s.WasBoundTo(heir) {
			return heir
		}
	}
	return nil
}

// needsAnswer reports whether a gone VM has something that its service must not lose silently.
func needsAnswer(view *fsm.View, gone *fsm.VM) bool {
	switch {
	case hasAbuseBlock(view, gone):
		return true
	case syncstate.IsPaid(view, gone): // it is another service's VM, and may only be off
		return false
	}
	return shared.HasOpenCase(view, gone.ID) || hasPermission(view, gone)
}

// hasPermission reports whether staff have granted a VM something that a sale would end.
func hasPermission(view *fsm.View, vm *fsm.VM) bool {
	movable := len(view.MovableExemptions(vm.ID)) + len(view.MovableFilters(vm.ID)) + len(view.KeptBlocks(vm))
	return movable > 0 || maySpoof(vm) || slices.ContainsFunc(objects.SettingsOf(view, vm.ID), endsOnSale)
}

func maySpoof(vm *fsm.VM) bool {
	return vm.SourceGuard == fsm.SourceOff || vm.SourceGuard == fsm.SourceReport
}

func endsOnSale(o *fsm.Object) bool {
	kind, _ := objects.Lookup(o.Kind)
	return kind.Lifecycle.EndsOnSale
}

// isNew reports whether a VM was created in place of a gone one. If a service passes to an older VM, somebody has corrected a mistake.
func (p *planner) isNew(gone, heir *fsm.VM, f former) bool {
	if f.Older == heir.ID {
		return false
	}
	appeared := cmp.Or(heir.AppearedAt, p.arrived[heir.ID])
	foundAsNew := f.VM == heir.ID && f.Service == ""
	return foundAsNew || appeared.After(gone.AppearedAt) && gone.GoneAt.Sub(appeared) < retention.MaxInstallTime
}

// identifies reports whether a service can't have found another customer's VM, as it could by a name. same is what both VMs have in common.
func (p *planner) identifies(s *syncstate.Service, gone, heir *fsm.VM, same []string) bool {
	return s.Identifies(p.view, heir) || gone.Owner != "" && gone.Owner == heir.Owner || p.followsBySetting(same)
}

// sharedTraits returns what a gone VM and another one have in common.
func (p *planner) sharedTraits(gone, vm *fsm.VM, f former) (same []string) {
	own := traitsOf(vm)
	for _, t := range p.traitsOfGone(gone, f) {
		if slices.Contains(own, t) {
			same = append(same, t.kind)
		}
	}
	return slices.Compact(same)
}

// clientsOf returns the clients of the services that are bound to a VM, including ended ones.
func clientsOf(view *fsm.View, vm *fsm.VM) (clients []string) {
	for _, s := range syncstate.BoundTo(view, vm) {
		clients = append(clients, s.Client)
	}
	return clients
}

// newClients returns the clients of a new VM's own orders, which are its live services that have not come from an older VM.
func newClients(view *fsm.View, old, heir *fsm.VM) (clients []string) {
	for _, s := range syncstate.BoundTo(view, heir) {
		if s.State != syncstate.Ended && !s.CameFrom(old) {
			clients = append(clients, s.Client)
		}
	}
	return clients
}

// otherClient is otherCustomer for VMs that may have no owners. A service counts only if no customer can choose what it names.
func otherClient(view *fsm.View, old, heir *fsm.VM) (other bool) {
	earlier := clientsOf(view, old)
	if len(earlier) == 0 || slices.Contains(earlier, "") {
		return false
	}
	for _, s := range syncstate.BoundTo(view, heir) {
		if s.Client == "" || s.Client == old.Owner || slices.Contains(earlier, s.Client) {
			return false
		}
		other = other || s.Identifies(view, heir)
	}
	return other
}

// startsAfresh reports whether a VM has an order of its own, and no restriction for abuse depends on whether it continues an older one.
func startsAfresh(view *fsm.View, old, heir *fsm.VM) bool {
	ownOrders := len(clientsOf(view, old)) > 0 && len(clientsOf(view, heir)) > 0
	return ownOrders && !shared.HasOpenCase(view, old.ID) && !hasAbuseBlock(view, old)
}

// hasAbuseBlock reports whether a VM has a block that is about neither a bill nor a quota.
func hasAbuseBlock(view *fsm.View, vm *fsm.VM) bool {
	for b := range view.OpenOn(fsm.Target{VM: vm.ID}) {
		if !causes.IsOfQuota(b) && b.Reason != fsm.ReasonUnpaid {
			return true
		}
	}
	return false
}
