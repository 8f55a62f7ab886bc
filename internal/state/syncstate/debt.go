package syncstate

import (
	"iter"
	"time"

	"github.com/palisade/palisade/fsm"
)

// StillReports reports whether a billing system or sync can be expected to run again. One that people run by hand can't.
func (r *Run) StillReports(view *fsm.View, now time.Time) bool {
	if r.ReplacedBy != "" || r.TokenDeleted(view) {
		return false
	}
	due := r.Schedule.Due()
	if due.IsZero() && ScopeOf(view, r.Actor) == fsm.ScopeBilling { // its runs have not shown their interval yet
		due = r.LastRun().Add(2 * firstInterval)
	}
	return now.Before(due)
}

// Debts iterates over the suspended services, of all billing systems, that a block on a VM or an account could be for.
func Debts(view *fsm.View, t fsm.Target) iter.Seq2[*fsm.Object, Service] {
	var sources []iter.Seq2[*fsm.Object, Service]
	if vm, known := view.VM(t.VM); known {
		sources = append(sources, BoundTo(view, vm))
	} else if t.Account != "" {
		sources = append(sources, kindService.Each(liveServicesByClient.Objects(view, t.Account)))
		for vm := range view.VMsOf(t.Account) {
			sources = append(sources, BoundTo(view, vm))
		}
	}
	return func(yield func(*fsm.Object, Service) bool) {
		for _, services := range sources {
			for o, s := range services {
				if s.State == Suspended && (t.Account == "" || s.Client == "" || s.Client == t.Account) && !yield(o, s) {
					return
				}
			}
		}
	}
}
