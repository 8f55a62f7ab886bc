package syncstate

import (
	"cmp"
	"iter"
	"time"

	"github.com/palisade/palisade/fsm"
)

// StillReports reports whether a billing system or sync can be expected to run again. One that people run by hand can't.
func (r *Run) StillReports(view *fsm.View, now time.Time) bool {
	if r.ReplacedBy != "" || r.TokenDeleted(view) {
		return false
	}
	due, isBilling := r.Schedule.Due(), ScopeOf(view, r.Actor) == fsm.ScopeBilling
	if due.IsZero() && isBilling { // its runs have not shown their interval yet
		due = r.LastRun().Add(2 * firstInterval)
	}
	if _, regular := r.Schedule.rhythm(); !isBilling && !regular && !r.QueriedAt.IsZero() { // a report sets an interval; see Expect
		return false
	}
	return now.Before(due)
}

// StoppedDebts iterates over the suspensions that the hourly limit has stopped, with their billing systems. The stored services don't
// show these debts.
func StoppedDebts(view *fsm.View, now time.Time) iter.Seq2[*Run, *Debtor] {
	return func(yield func(*Run, *Debtor) bool) {
		for run := range Runs(view) {
			if run.Limit.Parts == 0 {
				continue
			}
			for _, d := range ReadRun(view, run.Actor, run.Reason).Debtors(now) {
				if d.Service != "" && !yield(&run, &d) {
					return
				}
			}
		}
	}
}

// Owing returns the VM and the account that a stopped suspension puts in debt.
func (d *Debtor) Owing() []fsm.Target {
	targets := []fsm.Target{d.Target()}
	if account := cmp.Or(d.Client, d.Account); account != "" {
		targets = append(targets, fsm.Target{Account: account})
	}
	return targets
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
