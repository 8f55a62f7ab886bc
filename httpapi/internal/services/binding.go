package services

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/retention"
	"github.com/palisade/palisade/internal/syncstate"
)

// bind finds the VM of each service. Existing and new bindings come first, so that a service whose VM is gone sees who has its id now.
func (p *planner) bind() {
	var orphans []*service
	prefixes := siblingPrefixes(p.View, p.report.AssumedPrefix)
	for _, s := range p.services {
		vm := p.boundVM(s)
		switch {
		case s.current && s.namesNewVM(p.Now) && len(prefixes) > 1:
			s.fail(syncstate.Unmatched, "the fleet has clusters with the prefixes %q; set vm_prefix in config.php to the right one", prefixes)
			p.keepVM(s, vm)
		case s.current && s.namesNewVM(p.Now):
			p.bindNew(s, vm)
		case s.current && (vm == nil || vm.State == fsm.VMGone):
			orphans = append(orphans, s)
		case vm != nil:
			p.attach(s, vm)
			p.checkBinding(s)
		}
	}
	for _, state := range []string{syncstate.Active, syncstate.Suspended, syncstate.Ended} {
		for _, s := range orphans {
			if s.State == state {
				p.rebind(s)
			}
		}
	}
	for _, s := range p.services {
		switch {
		case !s.current || s.State == syncstate.Ended:
		case s.Match == syncstate.Bound:
			s.LostAt = time.Time{}
			if other := p.rival(s, s.vm); other != nil {
				s.fail(syncstate.Shared, "service %s has the same VM %s, which stays online while one of them is active", other.ID, s.VM)
			}
		case s.Name != s.stored.Name:
			s.LostAt = p.Now.UTC()
		case s.LostAt.IsZero():
			s.LostAt = cmp.Or(p.State.ReceivedAt, p.Now.UTC()) // the VM may have been deleted right after the last report
		}
	}
}

// siblingPrefixes returns all id prefixes of the hypervisor that uses the given one.
func siblingPrefixes(view *fsm.View, prefix string) []string {
	byDriver, driver := map[string][]string{}, ""
	for node := range view.Nodes() {
		for _, scope := range node.IDScopes {
			if node.Member() && !slices.Contains(byDriver[scope.Driver], scope.Prefix) {
				byDriver[scope.Driver] = append(byDriver[scope.Driver], scope.Prefix)
			}
			if scope.Prefix == prefix {
				driver = scope.Driver
			}
		}
	}
	return byDriver[driver]
}

// namesNewVM reports whether the line is a fresh statement about the service's VM, as opposed to a field that nobody has touched.
func (s *service) namesNewVM(now time.Time) bool {
	return s.line.VM != "" && (s.line.VM != s.Name || s.stored.AwaitsVM(now))
}

// boundVM returns the VM to which a service was bound, or its confirmed successor. It returns nil if that VM is deleted.
func (p *planner) boundVM(s *service) *fsm.VM {
	vm, known := p.View.VM(s.VM)
	if !known || !s.WasBoundTo(vm) {
		return nil
	}
	const maxReinstalls = 16 // between two reports; also ends a cycle
	for i := 0; i < maxReinstalls && vm.State == fsm.VMGone; i++ {
		id, _ := shared.Replacement(p.View, vm.ID)
		successor, replaced := p.View.VM(id)
		if !replaced {
			break
		}
		vm = successor
	}
	if retention.Deleted(p.View, vm, p.Now) {
		return nil
	}
	return vm
}

// keepVM lets a service count for a VM in this plan, without changing its stored binding. vm may be nil.
func (p *planner) keepVM(s *service, vm *fsm.VM) {
	if vm != nil {
		s.vm = vm
		p.byVM[vm.ID] = append(p.byVM[vm.ID], s)
	}
}

// attach binds a service to a VM. The stored binding changes only for a current service.
func (p *planner) attach(s *service, vm *fsm.VM) {
	p.keepVM(s, vm)
	if !s.current {
		return
	}
	if s.VM != "" && s.VM != vm.ID || s.VM == vm.ID && s.HadPredecessorOf(vm) {
		s.PreviousVM, s.PreviousLife = s.VM, s.Life
	}
	s.Match, s.VM, s.Life, s.Appeared = syncstate.Bound, vm.ID, vm.Life, time.Time{}
	if vm.Predecessor != nil {
		s.Appeared = vm.Predecessor.Since
	}
	if vm.State == fsm.VMGone {
		s.Match = syncstate.Gone
	}
}

// checkBinding reports a bound VM that was sold, or whose name or address has moved to another VM of the same client.
func (p *planner) checkBinding(s *service) {
	if !s.current {
		return
	}
	if ownedByOther(s.vm, s.Client) {
		s.fail(syncstate.Unmatched, otherOwner, s.VM, s.vm.Owner, s.Client)
		return
	}
	named := p.find(s.Name)
	if len(named) == 1 && named[0] != s.vm && named[0].State != fsm.VMGone && !ownedByOther(named[0], s.Client) {
		s.fail(syncstate.Bound, "it is bound to VM %s, but %q now means VM %s. "+rebindAdvice, s.VM, s.Name, named[0].ID, s.ID)
	}
}

const (
	otherOwner   = "VM %s belongs to account %q, not to %q"
	rebindAdvice = "If that is the service's VM, run: palisade billing rebind %s"
)

func ownedByOther(vm *fsm.VM, client string) bool {
	return client != "" && vm.ConfirmedOwner() != "" && vm.Owner != client
}

func ownedBy(vm *fsm.VM, client string) bool { return client != "" && vm.ConfirmedOwner() == client }

// candidates returns the VMs that a name can mean for a client. Other customers' VMs of the same name don't count if the client has one.
func (p *planner) candidates(name, client string) []*fsm.VM {
	if name == "" {
		return nil
	}
	named := slices.Clone(p.find(name))
	if slices.ContainsFunc(named, func(vm *fsm.VM) bool { return ownedBy(vm, client) }) {
		return slices.DeleteFunc(named, func(vm *fsm.VM) bool { return ownedByOther(vm, client) })
	}
	return named
}

// bindNew binds a service to the VM that it names now. If there is none, it keeps its earlier VM, so that a typo frees no debtor.
func (p *planner) bindNew(s *service, earlier *fsm.VM) {
	name, client := s.line.VM, s.Client
	named := p.candidates(name, client)
	var found *fsm.VM
	switch {
	case len(named) == 0:
		s.fail(syncstate.Unmatched, "%s", p.NotFound(name))
	case len(named) > 1:
		s.fail(syncstate.Unmatched, "%q can mean %d VMs", name, len(named))
	case named[0].State == fsm.VMGone && s.State != syncstate.Suspended: // a new order's VM may be about to get this id
		s.fail(syncstate.Unmatched, "VM %s is gone", named[0].ID)
	case ownedByOther(named[0], client):
		s.fail(syncstate.Unmatched, otherOwner, named[0].ID, named[0].Owner, client)
		s.wanted = named[0]
	case p.needsOwner(s, name, named[0]):
		s.failPrivate(name, named[0])
	case p.mayPredate(s, named[0]):
		s.failUncertain(named[0])
	default:
		found = named[0]
	}
	if found == nil && earlier != nil {
		p.keepVM(s, earlier)
		return
	}
	match := s.Match
	if found == nil {
		s.Unbind()
	}
	s.Name, s.Match = name, match
	if found != nil {
		p.attach(s, found)
	}
}

// mayPredate reports whether a suspended service in the very first report may be older than a VM whose id was reused.
func (p *planner) mayPredate(s *service, vm *fsm.VM) bool {
	firstReport := p.report.Complete && p.State.QueriedAt.IsZero() && s.object == nil
	reused := vm.Predecessor != nil || !vm.IDReusedAt.IsZero()
	return firstReport && reused && s.State == syncstate.Suspended && !ownedBy(vm, s.Client)
}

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
	}
	switch {
	case s.Name == "":
		s.fail(syncstate.Unmatched, "it has no VM in its field")
	case wasReassigned && len(named) == 1 && p.rival(s, named[0]) == nil && !ownedByOther(named[0], s.Client):
		s.failUncertain(named[0])
		s.Match = syncstate.Reassigned // so that it never follows by itself
	case wasReassigned:
		s.Match = syncstate.Reassigned
	case len(named) == 0 && s.VM == "":
		s.fail(syncstate.Unmatched, "%s", p.NotFound(s.Name))
	case len(named) == 0:
		s.Match = syncstate.Gone
	case len(named) > 1:
		s.fail(syncstate.Unmatched, "%q can mean %d VMs", s.Name, len(named))
	case p.rival(s, named[0]) != nil, s.VM != "" && ownedByOther(named[0], s.Client):
		s.Match = syncstate.Reassigned
	case ownedByOther(named[0], s.Client):
		s.fail(syncstate.Unmatched, otherOwner, named[0].ID, named[0].Owner, s.Client)
		s.wanted = named[0]
	case p.needsOwner(s, s.Name, named[0]):
		s.failPrivate(s.Name, named[0])
	default:
		p.awaitClaims(s, named[0])
	}
}

// mayFollow reports whether there is evidence that a newer VM belongs to a service. Only a complete report shows that no other service
// claims the VM. Panels don't reinstall suspended services, and they reuse ids and addresses, but rarely a name within an hour.
func (p *planner) mayFollow(s *service, vm *fsm.VM) bool {
	switch {
	case s.State == syncstate.Ended || p.rival(s, vm) != nil || ownedByOther(vm, s.Client), p.needsOwner(s, s.Name, vm):
		return false
	case ownedBy(vm, s.Client):
		return true
	case p.report.ByName && (s.LostAt.IsZero() || p.Now.Sub(s.LostAt) < retention.MaxInstallTime):
		return s.Match != syncstate.Reassigned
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
		since, inTime = vm.Predecessor.Since, retention.ReplacedQuickly(vm.Predecessor)
	}
	switch {
	case s.stored.Match == syncstate.Reassigned, s.State == syncstate.Suspended && p.hasNextCustomer(s, vm, since):
		return since, false
	case s.VM == "": // its node may have joined the fleet only now
		return since, s.State == syncstate.Active
	case s.State == syncstate.Active || s.stored.State == syncstate.Active:
		return since, inTime
	}
	for b := range p.View.OpenOn(fsm.Target{VM: vm.ID}) { // an earlier report has found it plausible, and suspended it
		if b.Index > vm.Life && !inherited(b, vm) && p.State.Lines[b.ID] == syncstate.Digest(s.Name) {
			return since, s.stored.Match == syncstate.Uncertain
		}
	}
	return since, false
}

// hasNextCustomer reports whether a newer VM, which is known since a time, was found to be another customer's, or an order waits for it.
func (p *planner) hasNextCustomer(s *service, vm *fsm.VM, since time.Time) bool {
	for _, other := range syncstate.ServicesOf(p.View, s.Name) {
		if other != s.stored && other.Name == s.Name && other.AwaitsVM(since) {
			return true
		}
	}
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

// rival returns another service that is bound to a VM and has not ended, or nil.
func (p *planner) rival(s *service, vm *fsm.VM) *service {
	for _, other := range p.byVM[vm.ID] {
		if other != s && !other.provisional && other.State != syncstate.Ended && !ownedByOther(vm, other.Client) {
			return other
		}
	}
	return nil
}
