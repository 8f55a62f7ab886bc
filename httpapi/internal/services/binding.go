package services

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// bind finds the VM of each service. Existing and new bindings come first, so that a service whose VM is gone sees who has its id now.
func (p *planner) bind() {
	var orphans []*service
	prefixes := siblingPrefixes(p.View, p.report.AssumedPrefix)
	for _, s := range p.services {
		p.bindMissedClaim(s)
		vm := p.boundVM(s)
		switch {
		case s.current && p.namesNewVM(s) && len(prefixes) > 1:
			s.fail(syncstate.Unmatched, "the fleet has clusters with the prefixes %q; set vm_prefix in config.php to the right one", prefixes)
			p.keepVM(s, vm)
		case s.current && p.namesNewVM(s):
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
func (p *planner) namesNewVM(s *service) bool {
	awaited := func(vm *fsm.VM) bool {
		return vm.AppearedAt.After(s.stored.LostAt) && s.stored.AwaitsVM(vm.AppearedAt) || p.waitsFor(s, vm)
	}
	return s.line.VM != "" && (s.line.VM != s.Name || s.stored.AwaitsVM(p.Now) || s.VM == "" && slices.ContainsFunc(p.find(s.Name), awaited))
}

// boundVM returns the VM to which a service was bound, or its confirmed successor. It returns nil if that VM is deleted.
func (p *planner) boundVM(s *service) *fsm.VM {
	vm, known := p.View.VM(s.VM)
	if !known || !s.WasBoundTo(vm) {
		return nil
	}
	if successor, exists := p.View.VM(shared.LastReplacement(p.View, vm.ID)); exists && vm.State == fsm.VMGone {
		vm = successor
	}
	if p.isDeleted(s, vm) {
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
	if s.VM == "" && s.PreviousVM == "" && p.replacesOwnMachine(s, vm) {
		s.QuotaFrom = p.Now.UTC().Truncate(time.Millisecond)
	}
	if vm.State == fsm.VMGone && (s.VM != vm.ID || !s.WasBoundTo(vm)) {
		s.NeverHad = vm.ID
	} else if vm.State != fsm.VMGone && s.NeverHad == vm.ID {
		s.NeverHad = ""
	}
	if s.State == syncstate.Active || s.VM != vm.ID {
		s.Installed = vm.AppearedAt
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

// replacesOwnMachine reports whether a new order's VM has got the id of a VM that the same client had under an earlier order.
func (p *planner) replacesOwnMachine(s *service, vm *fsm.VM) (replaces bool) {
	for _, old := range syncstate.ServicesOf(p.View, vm.ID) {
		if old.Client != s.Client || old.VM != vm.ID || old.Life != vm.Life {
			continue
		}
		if old.State == syncstate.Active || old.Installed.Equal(vm.AppearedAt) {
			return false
		}
		replaces = true
	}
	return replaces
}

// checkBinding reports a bound VM that was sold, or whose name or address has moved to another VM of the same client.
func (p *planner) checkBinding(s *service) {
	if !s.current {
		return
	}
	if ownedByOther(s.vm, s.Client) {
		s.failOwner(s.vm)
		return
	}
	named := p.find(s.Name)
	if len(named) == 1 && named[0] != s.vm && named[0].State != fsm.VMGone && !ownedByOther(named[0], s.Client) {
		s.fail(syncstate.Bound, "it is bound to VM %s, but %q now means VM %s. "+rebindAdvice, s.VM, s.Name, named[0].ID, s.ID)
	}
}

const rebindAdvice = "If that is the service's VM, run: palisade billing rebind %s"

func (s *service) failOwner(vm *fsm.VM) {
	s.fail(syncstate.Unmatched, "VM %s belongs to account %q, not to %q", vm.ID, vm.Owner, s.Client)
	s.wanted = vm
}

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
	named := withoutEarlierHolders(p.candidates(name, client))
	var found *fsm.VM
	switch {
	case len(named) == 0:
		s.fail(syncstate.Unmatched, "%s", p.NotFound(name))
	case len(named) > 1:
		s.fail(syncstate.Unmatched, "%q can mean %d VMs", name, len(named))
	case named[0].State == fsm.VMGone && !p.mayBindGone(s, named[0], earlier):
		s.fail(syncstate.Unmatched, "VM %s is gone", named[0].ID)
		if s.VM == "" && p.mayBeOff(named[0]) && !s.CameFrom(named[0]) {
			s.NeverHad = named[0].ID // see waitsFor
		}
	case ownedByOther(named[0], client):
		s.failOwner(named[0])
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

// rival returns another service that is bound to a VM and has not ended, or nil.
func (p *planner) rival(s *service, vm *fsm.VM) *service {
	for _, other := range p.byVM[vm.ID] {
		if other != s && !other.provisional && other.State != syncstate.Ended && !ownedByOther(vm, other.Client) {
			return other
		}
	}
	return nil
}
