package services

import (
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Panels run transient domains, which are gone while they are off. A block on such a VM's id matches no packet until that VM starts.

const (
	// maxUnseen limits the VMs that one report adds to the archive. The next report adds more.
	maxUnseen = 400
	// maxUnseenKept limits them for all reports together, so that wrong ids can't push the real VMs out of the archive.
	maxUnseenKept = retention.MaxArchived / 5
)

// mayBeOff reports whether a gone VM may only be powered off.
func (p *planner) mayBeOff(vm *fsm.VM) bool {
	if vm.State != fsm.VMGone {
		return false
	}
	switch _, replaced := shared.Replacement(p.View, vm.ID); {
	case replaced:
		return false
	case idscope.Numbered(p.View, vm): // its hypervisor also lists the VMs that are off
		return false
	case !retention.IsUUID(vm.ID): // the id may go to another customer in time
		return !vm.Archived() && retention.Absent(p.View, vm, p.Now)
	}
	destroyed := vm.Archived() && vm.ArchivedAt.Sub(vm.GoneAt) < time.Minute // a platform that shows a deletion has it archived at once
	return !destroyed || isUnseen(vm)
}

// isDeleted is retention.Deleted for a service. Time does not end a live service's binding to a VM that may be off.
func (p *planner) isDeleted(s *service, vm *fsm.VM) bool {
	return retention.Deleted(p.View, vm, p.Now) && (s.State == syncstate.Ended || !p.mayBeOff(vm))
}

// isUnseen reports whether the fleet knows a gone VM only from a report.
func isUnseen(vm *fsm.VM) bool { return vm.State == fsm.VMGone && vm.Node == "" }

// namesOffVM reports whether a name is the UUID of a VM that may be off. Unlike other names, it can't mean a VM that is still to come.
func (p *planner) namesOffVM(name string, vm *fsm.VM) bool {
	return name == vm.ID && retention.IsUUID(name) && p.mayBeOff(vm)
}

// mayBindGone reports whether a service can be bound to a gone VM that it names. earlier is the VM that it has, or nil.
func (p *planner) mayBindGone(s *service, gone, earlier *fsm.VM) bool {
	switch s.State {
	case syncstate.Active: // a new order's VM may be about to get this name
		return p.namesOffVM(s.line.VM, gone)
	case syncstate.Suspended: // a name or address that a stranger had last must not free the debtor's own VM
		return earlier == nil || s.line.VM == gone.ID
	}
	return false
}

// waitsFor reports whether an unbound service has come to name a VM that existed then, and that is off or has returned since.
func (p *planner) waitsFor(s *service, vm *fsm.VM) bool {
	if s.Match != syncstate.Unmatched || vm.AppearedAt.After(s.LostAt) {
		return false
	}
	return vm.ID == s.NeverHad || p.mayBeOff(vm)
}

// awaitedVMs returns the ids of the gone VMs that an active order without a VM names. The value is true if the order is the owner's.
func (p *planner) awaitedVMs() map[string]bool {
	awaited := map[string]bool{}
	for _, s := range p.services {
		if s.VM != "" || s.State != syncstate.Active {
			continue
		}
		for _, vm := range p.find(s.Name) {
			if p.mayBeOff(vm) {
				awaited[vm.ID] = awaited[vm.ID] || ownedBy(vm, s.Client)
			}
		}
	}
	return awaited
}

// lastHolders returns the VMs that may be off, and had an address when they went.
func (p *planner) lastHolders(address string) []*fsm.VM {
	if p.LastAddresses == nil {
		return nil
	}
	if p.offByAddress == nil {
		p.offByAddress = map[string][]*fsm.VM{}
		for vm := range p.View.VMs("") {
			if p.mayBeOff(vm) {
				for _, held := range p.LastAddresses(vm) {
					p.offByAddress[held] = append(p.offByAddress[held], vm)
				}
			}
		}
	}
	return p.offByAddress[address]
}

// withoutEarlierHolders removes the gone VMs whose name or address has passed to another one of the list.
func withoutEarlierHolders(named []*fsm.VM) []*fsm.VM {
	var newest time.Time
	for _, vm := range named {
		if vm.AppearedAt.After(newest) {
			newest = vm.AppearedAt
		}
	}
	return slices.DeleteFunc(named, func(vm *fsm.VM) bool { return vm.State == fsm.VMGone && vm.GoneAt.Before(newest) })
}

// owesForOffVM reports whether a service has been in debt since before this report, and its own VM may be off. A newer VM with the same
// name is then the next customer's, unless it has a MAC address of that VM.
func (p *planner) owesForOffVM(s *service, newer *fsm.VM) bool {
	own := p.boundVM(s)
	if own == nil || !p.mayBeOff(own) || s.State != syncstate.Suspended || s.stored.State != syncstate.Suspended {
		return false
	}
	return !slices.ContainsFunc(newer.MACs(), func(mac fsm.MAC) bool { return slices.Contains(own.MACs(), mac) })
}

// offReinstallation returns a debtor's likely reinstallation that was powered off before the service could follow it, or nil.
func (p *planner) offReinstallation(s *service) *fsm.VM {
	if s.State != syncstate.Suspended {
		return nil
	}
	named := withoutEarlierHolders(p.candidates(s.Name, s.Client))
	if len(named) != 1 {
		return nil
	}
	vm := named[0]
	if vm.ID == s.VM || vm == s.vm || !p.mayBeOff(vm) || ownedByOther(vm, s.Client) || p.needsOwner(s, s.Name, vm) || p.rival(s, vm) != nil {
		return nil
	}
	if s.vm != nil && !vm.AppearedAt.After(s.vm.GoneAt) { // it has replaced nothing
		return nil
	}
	for range syncstate.BoundTo(p.View, vm) {
		return nil
	}
	if _, plausible := p.mayBeReinstall(s, vm); !plausible {
		return nil
	}
	return vm
}

// findUnseen lists the UUIDs that debtors name and the fleet does not know. Such a VM may have been off since before its node joined.
func (p *planner) findUnseen() {
	listed, room := map[string]bool{}, sync.OnceValue(p.roomForUnseen)
	for _, s := range p.services {
		if !s.current || s.State != syncstate.Suspended {
			continue
		}
		if s.vm != nil && isUnseen(s.vm) { // a wrong id must not pass for a suspension
			s.fail(s.Match, "no node has seen VM %s yet. It is blocked in case it is off; otherwise correct the service", s.vm.ID)
		} else if s.VM != "" {
			continue
		}
		if id := s.line.VM; retention.IsUUID(id) && p.isUnknown(id) && !listed[id] && len(listed) < room() {
			listed[id] = true
			p.plan.Unseen = append(p.plan.Unseen, id)
		}
	}
}

// isUnknown reports whether no VM has a text as its id or name. Panels name domains by UUIDs too, and an id would hide such a name.
func (p *planner) isUnknown(id string) bool {
	for range p.View.VMsNamed(id) {
		return false
	}
	_, known := p.View.VM(id)
	return !known
}

// roomForUnseen returns how many unseen VMs a report may add.
func (p *planner) roomForUnseen() int {
	room := maxUnseenKept
	for vm := range p.View.ArchivedVMs() {
		if isUnseen(vm) {
			room--
		}
	}
	return min(room, maxUnseen)
}

// ArchiveUnseen returns the ops that add the plan's unseen VMs to the archive, where they can be blocked and appear in no count.
func (p *Plan) ArchiveUnseen() (ops []fsm.Op) {
	for _, id := range p.Unseen {
		ops = append(ops, fsm.DeclareVM{ID: id}, fsm.ForgetVM{ID: id, Archive: true})
	}
	return ops
}
