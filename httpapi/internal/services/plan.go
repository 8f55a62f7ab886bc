package services

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	// keepEnded is how long an ended service keeps its binding, in case it was ended by mistake.
	keepEnded = 30 * 24 * time.Hour
	// maxDelay is longer than any request is in transit. A larger difference between two times comes from a wrong clock.
	maxDelay = 10 * time.Minute
)

// Fleet is the state with which a report is compared.
type Fleet struct {
	View   *fsm.View
	Now    time.Time
	State  *syncstate.State
	Blocks []*fsm.Block // the caller's open blocks
	// FindsBlocks replaces Blocks for a partial report, which then looks up those of its VMs in State.
	FindsBlocks bool
	// Find returns the VMs that have an id, name or address. NotFound explains an empty result.
	Find     func(name string) []*fsm.VM
	NotFound func(name string) string
	// LastAddresses returns the addresses that a gone VM had last. It is nil unless the services name their VMs by address.
	LastAddresses func(gone *fsm.VM) []string
	// OwnerAt returns who owned a VM at a time, or "" if that is not known.
	OwnerAt func(vm *fsm.VM, at time.Time) string
	// WasListed reports whether a hypervisor had a VM with an id at a time.
	WasListed func(id string, at time.Time) bool
	// IsPrivateAddress reports whether a name is an address that VMs of different customers may have.
	IsPrivateAddress func(name string) bool
	// PlatformOwns says, by id, whether the hypervisor names a VM's owner. It has only the VMs whose nodes have answered.
	PlatformOwns map[string]bool

	readsAll bool // a partial report is compared with all stored services
}

// Plan has the changes that make the fleet agree with a report.
type Plan struct {
	Owners    []OwnerChange // if any of these is made, the rest of the plan is out of date
	Contested []*fsm.VM     // VMs whose entry in Fleet.PlatformOwns matters
	Unseen    []string      // ids of debtors' VMs that must be in the archive to be blocked; see ArchiveUnseen
	Store     []fsm.Op      // changes of the stored services
	Deferred  []fsm.Op      // the same, but to be made after the blocks
	Debtors   []Debtor
	Lift      []*fsm.Block
	Results   []ServiceResult // in the order of the report
	Missing   []string
	Vanished  []string // services that end, because a table has no row for them
	Warnings  []string
	Outdated  bool // a newer complete report has arrived before this one
}

// Blocks returns the open blocks that the plan lifts, or keeps for its debtors.
func (p *Plan) Blocks() []*fsm.Block {
	blocks := slices.Clone(p.Lift)
	for _, d := range p.Debtors {
		blocks = append(blocks, d.Blocks...)
	}
	return blocks
}

// LeaveAsStored removes the changes of some services from the plan.
func (p *Plan) LeaveAsStored(state *syncstate.State, ids []string) {
	keys := map[string]bool{}
	for _, id := range ids {
		keys[state.ServiceKey(id)] = true
	}
	concerns := func(op fsm.Op) bool { put, puts := op.(fsm.PutObject); return puts && keys[put.ID] }
	p.Store, p.Deferred = slices.DeleteFunc(p.Store, concerns), slices.DeleteFunc(p.Deferred, concerns)
}

// Debtor is a VM that must be blocked.
type Debtor struct {
	Result     int // index in Plan.Results
	VM, Name   string
	Note       string
	PreviousVM string       // the service's deleted VM, whose exemptions pass to this one
	Blocks     []*fsm.Block // the blocks that it already has
}

// service is a service while a plan is made.
type service struct {
	syncstate.Service
	stored syncstate.Service
	object *fsm.Object      // nil if the service is new
	line   *ReportedService // nil if the report does not have the service
	result int              // index of the line
	// current is true if the line is valid and has the newest state. Only such services are bound and blocked.
	current bool
	vm      *fsm.VM // the VM to which it is bound, nil if that VM's life has ended
	wanted  *fsm.VM // the VM to which it would be bound, if another account did not own it
	problem string
	// provisional is true if vm is blocked for the service, but not bound to it yet.
	provisional bool
	// freesCustomer is true if its payment lifts a block that is not the caller's.
	freesCustomer bool
}

type planner struct {
	Fleet
	report   *Report
	services []*service
	byVM     map[string][]*service
	found    map[string][]*fsm.VM // results of Find
	room     room
	plan     Plan
	needsAll bool // the selected services are not enough for the plan

	offByAddress  map[string][]*fsm.VM // see lastHolders
	addressCheck  *syncstate.AddressCheck
	callersBlocks map[*fsm.Block]bool // see isCallersBlock
}

// Reconcile compares a report with the fleet.
func Reconcile(fleet Fleet, report *Report) *Plan {
	if report.Table != nil {
		return reconcileTable(fleet, report)
	}
	return reconcile(fleet, report)
}

func reconcile(fleet Fleet, report *Report) *Plan {
	p := &planner{Fleet: fleet, report: report, byVM: map[string][]*service{}, found: map[string][]*fsm.VM{}}
	p.addressCheck = syncstate.NewAddressCheck(p.View)
	p.plan.Outdated = p.isNewer(p.State.QueriedAt, p.State.ReceivedAt)
	if behind := p.State.QueriedAt.Sub(report.QueriedAt); p.plan.Outdated && behind > time.Minute { // less: two runs have overlapped
		p.warn("the report was ignored, because its time is %s before that of the last one; check the billing system's clock",
			behind.Round(time.Minute))
	}
	p.merge()
	p.takeAddresses()
	p.bind()
	p.findUnseen()
	p.decideClaims()
	p.decideOwners()
	p.refuseForeignAccounts()
	p.decideBlocks()
	p.decidePayments()
	if p.needsAll {
		fleet.readsAll = true
		return reconcile(fleet, report)
	}
	p.findMissing()
	p.finish()
	return &p.plan
}

// find is Find with a cache, because thousands of VMs and services can have one name. The result must not be changed.
func (p *planner) find(name string) []*fsm.VM {
	vms, known := p.found[name]
	if !known {
		if vms = p.Find(name); len(vms) == 0 {
			vms = p.lastHolders(name)
		}
		p.found[name] = vms
	}
	return vms
}

func (p *planner) warn(format string, args ...any) {
	p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(format, args...))
}

// isNewer reports whether a stored state was queried after the report. A time in the future counts only while an older request can still
// be in transit. Otherwise one report with the wrong year would make the fleet ignore all payments until then.
func (p *planner) isNewer(queried, received time.Time) bool {
	inFuture := queried.Sub(received) > maxDelay || queried.Sub(p.Now) > maxDelay // the fleet's clock may have been wrong too
	wrongClock := inFuture && p.Now.Sub(received).Abs() > maxDelay
	return queried.After(p.report.QueriedAt) && !wrongClock
}

func (p *planner) hasNewerState(s *service) bool {
	return p.plan.Outdated || s.object != nil && p.isNewer(s.QueriedAt, s.object.ChangedAt)
}

// merge joins the stored services with the reported ones.
func (p *planner) merge() {
	byID := map[string]*service{}
	for o, stored := range p.storedServices() {
		byID[stored.ID] = &service{Service: stored, stored: stored, object: o}
		p.services = append(p.services, byID[stored.ID])
	}
	p.room = roomOf(&p.Fleet)
	for i := range p.report.Services {
		line := &p.report.Services[i]
		s := byID[line.ID]
		if s == nil {
			s = &service{Service: syncstate.Service{ID: line.ID, Match: syncstate.Unmatched}}
			p.services = append(p.services, s)
		}
		s.line, s.result = line, i
		s.problem = line.invalid
		if s.problem != "" || p.hasNewerState(s) {
			continue
		}
		if s.problem = p.takeRoom(s); s.problem == "" {
			s.current, s.State, s.Missing, s.problem = true, line.State, false, line.Error
			s.Client, s.MovedTo = p.clientOf(s), ""
			if s.Client != line.Client {
				s.MovedTo = line.Client
			}
			if line.State == unmanaged {
				s.State = syncstate.Ended
				s.Unbind()
			}
		}
	}
}

// findMissing lists the services that a complete report has left out. The first time is no problem: the caller then looks them up.
func (p *planner) findMissing() {
	var repeated []string
	for _, s := range p.services {
		if !p.report.Complete || s.line != nil || s.State == syncstate.Ended || p.hasNewerState(s) {
			continue
		}
		if s.Missing {
			repeated = append(repeated, s.ID)
		}
		s.Missing = true
		p.plan.Missing = append(p.plan.Missing, s.ID)
	}
	if len(repeated) > 0 {
		const examples = 5
		p.warn("services are no longer listed, but were not reported as ended, so their VMs stay as they are: %s",
			text.FirstFew(repeated, examples, ", "))
	}
}

// finish adds the results, and the ops for the services that have changed.
func (p *planner) finish() {
	p.plan.Results = make([]ServiceResult, len(p.report.Services))
	for _, s := range p.services {
		if s.line != nil {
			p.plan.Results[s.result] = p.describe(s)
		}
		if s.current && (!p.report.Complete || s.Service != s.stored) {
			s.QueriedAt = p.report.QueriedAt.UTC()
		}
		switch {
		case s.object == nil && (!s.current || p.report.Complete && s.State == syncstate.Ended && s.vm == nil):
		case s.provisional && s.stored.State == syncstate.Active: // once it is suspended, only its block shows the reinstallation
			p.plan.Deferred = append(p.plan.Deferred, p.State.PutService(s.Service))
		case s.freesCustomer: // once it is stored as active, no later report would see the payment
			p.plan.Deferred = append(p.plan.Deferred, p.State.PutService(s.Service))
		case s.Service != s.stored:
			p.plan.Store = append(p.plan.Store, p.State.PutService(s.Service))
		case p.report.Complete && s.State == syncstate.Ended && s.vm == nil && p.mayForget(s):
			p.plan.Store = append(p.plan.Store, p.State.DeleteService(s.ID))
		}
	}
}

// mayForget reports whether an ended service is no longer needed. While staff block its deleted VM or its address, it shows whom
// they have blocked.
func (p *planner) mayForget(s *service) bool {
	if s.VM == "" && p.room.usedUp() { // it has no binding to keep
		return true
	}
	if vm, known := p.View.VM(s.VM); known && vm.Life == s.Life {
		for b := range p.View.OpenOn(fsm.Target{VM: vm.ID}) {
			if b.Actor != p.State.Actor {
				return false
			}
		}
	}
	isBlocked := func(address netip.Prefix) bool {
		return slices.ContainsFunc(p.View.OpenOnAddresses(address), (*fsm.Block).IsForCustomer)
	}
	return p.Now.Sub(s.object.ChangedAt) > keepEnded && !p.mayHaveSuccessor(s) && !slices.ContainsFunc(s.Prefixes(), isBlocked)
}

// mayHaveSuccessor reports whether a new VM resembles the service's deleted one, and nobody has decided about that. Staff are not asked
// while each of the two has an order of its own, so the question would come up if the service were forgotten.
func (p *planner) mayHaveSuccessor(s *service) bool {
	vms := slices.Collect(retention.EarlierLives(p.View, s.VM))
	if vm, known := p.View.VM(s.VM); known {
		vms = append(vms, vm)
	}
	return slices.ContainsFunc(vms, func(vm *fsm.VM) bool {
		return vm.Life == s.Life && shared.SuccessionOf(p.View, vm.ID).State == shared.Asked
	})
}

func (p *planner) describe(s *service) ServiceResult {
	r := ServiceResult{ID: s.ID, Match: s.Match, Problem: s.problem, Outdated: !s.current && s.problem == ""}
	if s.vm != nil {
		r.VM, r.StaleName = s.vm.ID, !slices.Contains(p.find(s.Name), s.vm)
	}
	r.StaleName = r.StaleName || s.line.VM != "" && s.line.VM != s.Name // the new name was refused
	switch {
	case s.current && s.State == syncstate.Ended:
		r.Problem = ""
	case s.problem != "":
		r.Urgent = !s.current || s.State == syncstate.Suspended || s.line.Error != "" || p.paysForDebtor(s)
	case s.current:
		r.Problem = p.addressProblem(s)
	}
	return r
}

// fail sets the service's problem, unless it already has one.
func (s *service) fail(match syncstate.Match, format string, args ...any) {
	s.Match, s.problem = match, cmp.Or(s.problem, fmt.Sprintf(format, args...))
}
