package services

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// People report by hand first, and by a token later. The same services are one billing system, whoever reports them.

// notePrefix precedes the service's id in the note of a block, unless the report has a note.
const notePrefix = "service "

// Replacement has the changes by which the caller of a report takes the place of another billing system.
type Replacement struct {
	Actor string // of the other system
	Ops   []fsm.Op
}

// FindReplacement returns a billing system that a report replaces, or nil.
func FindReplacement(fleet Fleet, report *Report) *Replacement {
	p := &planner{Fleet: fleet, report: report, found: map[string][]*fsm.VM{}}
	if !report.Complete || p.isNewer(p.State.QueriedAt, p.State.ReceivedAt) {
		return nil
	}
	var lines map[string]*ReportedService
	isReported := func(s *syncstate.Service) bool {
		if lines == nil {
			lines = linesByID(report)
		}
		return p.describes(lines[s.ID], s)
	}
	for run := range syncstate.Runs(p.View) {
		if !p.mayReplace(&run) {
			continue
		}
		other := syncstate.Read(p.View, run.Actor, run.Reason)
		if !p.isSameSystem(other, isReported) {
			continue
		}
		blocked := map[string]bool{}
		for _, b := range append(other.OpenBlocks(), other.Inherited()...) {
			blocked[b.Target.VM] = true
		}
		wanted := func(s *syncstate.Service) bool { return isReported(s) || s.VM != "" && blocked[s.VM] }
		return &Replacement{Actor: run.Actor, Ops: p.State.Replace(other, wanted)}
	}
	return nil
}

func linesByID(report *Report) map[string]*ReportedService {
	lines := make(map[string]*ReportedService, len(report.Services))
	for i := range report.Services {
		if line := &report.Services[i]; line.invalid == "" {
			lines[line.ID] = line
		}
	}
	return lines
}

// describes reports whether a line, which may be nil, names the VM of a stored service.
func (p *planner) describes(line *ReportedService, s *syncstate.Service) bool {
	if line == nil || line.VM == "" {
		return false
	}
	return line.VM == s.Name || line.VM == s.VM || slices.ContainsFunc(p.find(line.VM), func(vm *fsm.VM) bool { return vm.ID == s.VM })
}

// mayReplace is false for a billing token, and for a system that still reports: two live cron jobs must not trade their blocks.
func (p *planner) mayReplace(other *syncstate.Run) bool {
	switch {
	case other.Actor == p.State.Actor, other.Reason != p.State.Reason:
		return false
	case other.ReplacedBy != "":
		return other.ReplacedBy == p.State.Actor
	case syncstate.ScopeOf(p.View, other.Actor) == fsm.ScopeBilling, p.isNewer(other.QueriedAt, other.ReceivedAt):
		return false
	case other.KeepsSchedule(p.Now) && !other.TokenDeleted(p.View): // the caller may be a trial
		return false
	}
	return p.State.ReceivedAt.IsZero() || other.LastRun().Before(p.State.ReceivedAt)
}

// isSameSystem reports whether the report has more than half of another system's services. Those whose VM is gone don't count, because
// the other system may have been silent for months.
func (p *planner) isSameSystem(other *syncstate.State, isReported func(*syncstate.Service) bool) bool {
	var services []syncstate.Service
	for _, s := range other.Services() {
		services = append(services, s)
	}
	switch {
	case other.ReplacedBy != "":
		return len(services) > 0 // it has reported single services since, or its replacement is unfinished
	case len(services) == 0 && other.LastRun().IsZero():
		services = servicesOfBlocks(other)
	}
	live, reported := 0, 0
	for i := range services {
		s := &services[i]
		switch vm, known := p.View.VM(s.VM); {
		case isReported(s):
			live, reported = live+1, reported+1
		case s.State != syncstate.Ended && (s.VM == "" || known && vm.State != fsm.VMGone):
			live++
		}
	}
	return 2*reported > live
}

// servicesOfBlocks returns the debtors of a system that an admin has forgotten. Only the notes of its blocks still name them.
func servicesOfBlocks(forgotten *syncstate.State) (services []syncstate.Service) {
	for _, b := range forgotten.OpenBlocks() {
		if id, ok := strings.CutPrefix(b.Note, notePrefix); ok && b.Target.VM != "" {
			services = append(services, syncstate.Service{ID: id, VM: b.Target.VM, State: syncstate.Suspended})
		}
	}
	return services
}
