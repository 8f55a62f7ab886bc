package syncstate

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// ScopeOf returns the scope of a token or user, "" if there is none.
func ScopeOf(view *fsm.View, actor string) fsm.Scope {
	kind, name, _ := strings.Cut(actor, ":")
	if t, known := view.Token(name); known && kind == "token" {
		return t.Scope
	}
	if u, known := view.User(name); known && kind == "user" {
		return u.Scope
	}
	return ""
}

// LastRun returns when the sync last ran with all its debtors. For a list of debtors, this can be up to 15 minutes early.
func (r *Run) LastRun() time.Time {
	return slices.MaxFunc([]time.Time{r.Schedule.Last(), r.ReceivedAt}, time.Time.Compare)
}

// OpenBlocks returns the open blocks of the sync's own runs, oldest first.
func (s *State) OpenBlocks() []*fsm.Block { return s.Own(func(fsm.Target) bool { return false }) }

// Inherited returns the open blocks of the billing systems that this one has replaced. They keep their author, but follow its reports.
func (s *State) Inherited() (blocks []*fsm.Block) {
	for _, other := range s.replacedSystems() {
		blocks = append(blocks, other.OpenBlocks()...)
	}
	return blocks
}

func (s *State) replacedSystems() []*State {
	if s.replaced == nil {
		s.replaced = []*State{}
		for run := range Runs(s.view) {
			if run.ReplacedBy == s.Actor && run.Reason == s.Reason {
				s.replaced = append(s.replaced, ReadRun(s.view, run.Actor, run.Reason))
			}
		}
	}
	return s.replaced
}

// Replace returns the ops by which this billing system takes the place of another. It gets those of the other's services for which
// wanted is true, unless it has its own record of them. If the ops stop halfway, the next report makes the rest.
func (s *State) Replace(other *State, wanted func(*Service) bool) (ops []fsm.Op) {
	deletions := other.StoreDebtors(nil)
	for _, service := range other.Services() {
		if _, known := s.Service(service.ID); !known && wanted(&service) {
			ops = append(ops, s.PutService(service))
		}
		deletions = append(deletions, other.DeleteService(service.ID))
	}
	for run := range Runs(s.view) {
		if run.ReplacedBy == other.Actor && run.Actor != s.Actor {
			earlier := ReadRun(s.view, run.Actor, run.Reason)
			earlier.ReplacedBy = s.Actor
			ops = append(ops, earlier.Claim())
		}
	}
	// The times stay, so that the other system does not pass for a new one if it reports again.
	other.Run = Run{
		Actor: other.Actor, Reason: other.Reason, Parts: other.Parts, QueriedAt: other.QueriedAt, ReceivedAt: other.ReceivedAt,
		SharesClients: other.SharesClients, TrustsNames: other.TrustsNames, TrustsAddresses: other.TrustsAddresses, ReplacedBy: s.Actor,
	}
	return slices.Concat(ops, []fsm.Op{other.Claim()}, deletions)
}
