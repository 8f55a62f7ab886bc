package services

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// rebind handles a service that has no present VM, and still has the same name for it. A VM with that name is a reinstallation, or belongs
// to the next customer.
func (p *planner) rebind(s *service) {
	named := slices.DeleteFunc(p.candidates(s.Name, s.Client), func(vm *fsm.VM) bool { return vm.State == fsm.VMGone })
	wasReassigned := s.Match == syncstate.Reassigned
	if len(named) == 1 && p.mayFollow(s, named[0]) {
		p.attach(s, named[0])
		return
	}
	if absent := p.boundVM(s); absent != nil {
		p.attach(s, absent)
		if ownedByOther(absent, s.Client) {
			s.wanted = absent // its claim outlasts a power-off
		}
	}
	switch {
	case s.Name == "":
		s.fail(syncstate.Unmatched, "it has no VM in its field")
	case s.VM == "" && len(named) == 1 && ownedByOther(named[0], s.Client):
		s.failOwner(named[0])
	case wasReassigned && len(named) == 1 && p.rival(s, named[0]) == nil && !ownedByOther(named[0], s.Client):
		s.failUncertain(named[0])
		s.Match = syncstate.Reassigned // so that it never follows by itself
	case wasReassigned:
		s.Match = syncstate.Reassigned
	case len(named) == 0 && s.VM == "":
		s.fail(syncstate.Unmatched, "%s", p.NotFound(s.Name))
	case len(named) == 0:
		s.Match = syncstate.Gone
		if off := p.offReinstallation(s); off != nil {
			p.awaitClaims(s, off)
		}
	case len(named) > 1:
		s.fail(syncstate.Unmatched, "%q can mean %d VMs", s.Name, len(named))
	case p.rival(s, named[0]) != nil, ownedByOther(named[0], s.Client):
		s.Match = syncstate.Reassigned
	case p.needsOwner(s, s.Name, named[0]):
		s.failPrivate(s.Name, named[0])
	default:
		p.awaitClaims(s, named[0])
	}
}

// mayFollow reports whether there is evidence that a newer VM belongs to a service. Only a complete report shows that no other service
// claims the VM. Panels don't reinstall suspended services, and they reuse ids and addresses, but rarely a name within an hour.
// That is too weak to give a VM an owner, so with SetOwners a name counts like an id.
func (p *planner) mayFollow(s *service, vm *fsm.VM) bool {
	switch {
	case s.State == syncstate.Ended || p.rival(s, vm) != nil || ownedByOther(vm, s.Client), p.needsOwner(s, s.Name, vm):
		return false
	case shared.IsDeclined(p.View, s.VM, vm.ID):
		return false
	case ownedBy(vm, s.Client):
		return true
	case s.lostID(vm, p.Now):
		return false
	case p.report.ByName && !p.report.SetOwners && (s.LostAt.IsZero() || p.Now.Sub(s.LostAt) < retention.MaxInstallTime):
		return s.Match != syncstate.Reassigned && !p.owesForOffVM(s, vm)
	}
	since, plausible := p.mayBeReinstall(s, vm)
	return plausible && p.report.Complete && p.Now.Sub(since) >= retention.ClaimTime
}

// mayBeReinstall reports whether a VM has appeared in time for a reinstallation while the service was active, and since when it is known.
func (p *planner) mayBeReinstall(s *service, vm *fsm.VM) (since time.Time, plausible bool) {
	since = p.Now
	if s.stored.Match == syncstate.Uncertain {
		since = s.object.ChangedAt // when the match became uncertain, or later
	}
	inTime := since.Sub(cmp.Or(s.LostAt, p.State.ReceivedAt, s.stored.QueriedAt)) < retention.MaxInstallTime
	if s.HadPredecessorOf(vm) {
		since, inTime = vm.Predecessor.Since, retention.ReplacedQuickly(vm.Predecessor) || p.wasReplacedInSteps(vm)
	} else if old, known := p.View.VM(s.VM); known && old.State == fsm.VMGone && s.WasBoundTo(old) && vm.AppearedAt.After(old.GoneAt) {
		since, inTime = vm.AppearedAt, vm.AppearedAt.Sub(old.GoneAt) < retention.MaxInstallTime
	}
	switch {
	case s.stored.Match == syncstate.Reassigned, shared.IsDeclined(p.View, s.VM, vm.ID), s.lostID(vm, since):
		return since, false
	case s.State == syncstate.Suspended && p.isAwaited(s, since):
		return since, false
	case s.VM == "": // its node may have joined the fleet only now
		return since, s.State == syncstate.Active
	case s.State == syncstate.Active || s.stored.State == syncstate.Active:
		return since, inTime
	}
	for b := range p.View.OpenOn(fsm.Target{VM: vm.ID}) { // an earlier report has found it plausible, and suspended it
		if b.Index > vm.Life && !inherited(b, vm) && p.State.Line(b.ID) == syncstate.Digest(s.Name) {
			return since, s.stored.Match == syncstate.Uncertain
		}
	}
	return since, false
}

// wasReplacedInSteps reports whether a reused id was never free for longer than a reinstallation takes. After two of them in quick
// succession, the Predecessor is still the first VM. A VM in between that lived for less than a minute may be missed.
func (p *planner) wasReplacedInSteps(vm *fsm.VM) bool {
	const step, longest = time.Minute, retention.MaxInstallTime + time.Minute
	listed := vm.Predecessor.GoneAt
	for at := listed; at.Before(vm.Predecessor.Since) && at.Sub(listed) < longest; at = at.Add(step) {
		if p.WasListed(vm.ID, at) {
			listed = at
		}
	}
	return vm.Predecessor.Since.Sub(listed) < longest && listed.After(vm.Predecessor.GoneAt)
}

// isAwaited reports whether another order waits for the newer VM that a service names. since is when that VM became known.
func (p *planner) isAwaited(s *service, since time.Time) bool {
	for _, other := range syncstate.ServicesOf(p.View, s.Name) {
		if other != s.stored && other.Name == s.Name && other.AwaitsVM(since) {
			return true
		}
	}
	return false
}

// lostID reports whether a newer VM with the id of the service's VM was found to be another customer's. since is when it became known.
func (s *service) lostID(vm *fsm.VM, since time.Time) bool {
	// An older IDReusedAt is from before the service's own VM: it survives a reinstallation.
	return vm.ID == s.VM && vm.Life != s.Life && since.Sub(vm.IDReusedAt) < retention.MaxInstallTime
}

// awaitClaims leaves a service without the newer VM that it names. A suspension of a likely reinstallation can't wait, so it blocks the VM
// without binding it. If the VM is the next customer's after all, their order lifts that block.
func (p *planner) awaitClaims(s *service, vm *fsm.VM) {
	if _, plausible := p.mayBeReinstall(s, vm); plausible && s.State == syncstate.Suspended {
		s.Match, s.provisional = syncstate.Uncertain, true
		p.keepVM(s, vm)
		return
	}
	s.failUncertain(vm)
}

func (s *service) failUncertain(vm *fsm.VM) {
	s.fail(syncstate.Uncertain, "VM %s may be newer than the service, and belong to another customer. "+rebindAdvice, vm.ID, s.ID)
}
