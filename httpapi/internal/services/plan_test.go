package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestTheOrderOfReports(t *testing.T) {
	active, suspended := cron("1 ann pve-1 active"), cron("1 ann pve-1 suspended")
	ignored := steps(wantOutdated("1", true), wantNoBlock)
	rule(t, "a payment during a cron run stays",
		annOwes, wait(time.Hour), event("1 ann pve-1 active"), billingClock(-time.Minute), suspended, ignored)
	rule(t, "also if it has changed nothing",
		annPays, wait(time.Hour), event("1 ann pve-1 active"), billingClock(-time.Minute), suspended, ignored)
	rule(t, "an idle cron run stores no service", annPays, active, wantWrites(0, 0), wantOutdated("1", false))
	rule(t, "a changed service gets the run's time, in case the request stops halfway",
		annOwes, want("the service has the run's time", true, func(f *testFleet) bool {
			return f.stored("1").QueriedAt.Equal(f.state().QueriedAt)
		}))
	rule(t, "of two overlapping runs, the older one is ignored without a warning",
		annPays, wait(time.Hour), active, billingClock(-30*time.Second), suspended, ignored, wantWarning(""))
	rule(t, "a clock that has jumped back is ignored until it has caught up",
		annPays, billingClock(-time.Hour), wait(30*time.Minute), suspended, ignored, wantWarning("check the billing system's clock"),
		wait(time.Hour), suspended, wantBlocked("pve-1"))
	rule(t, "a time in the future counts for only 10 minutes",
		billingClock(20*time.Minute), annPays, billingClock(0), suspended, ignored,
		wait(15*time.Minute), suspended, wantBlocked("pve-1"), wantWarning(""))
	rule(t, "also if the fleet's clock was ahead as well",
		annPays, func(f *testFleet) {
			state := f.state()
			state.QueriedAt, state.ReceivedAt = time.Now().AddDate(1, 0, 0), time.Now().AddDate(1, 0, 0)
			f.storeRun(state)
		}, suspended, wantBlocked("pve-1"))
}

func TestMissingServices(t *testing.T) {
	rule(t, "a complete report lists them, and warns the second time",
		annPays, wantMissing(), cron(), wantMissing("1"), wantWarning(""), cron(), wantWarning("no longer listed"))
	rule(t, "a single report does not", annPays, event(), wantMissing())
	rule(t, "an ended service is not missing", annPays, event("1 ann pve-1 ended"), cron(), wantMissing())
	rule(t, "nor is an order that came during the run", event("1 ann pve-1 active"), billingClock(-time.Minute), cron(), wantMissing())
}

func TestWhichServicesAreStored(t *testing.T) {
	stored, notStored := wantStored("1", true), wantStored("1", false)
	rule(t, "not a refused line", cron("1 ann pve-1 unknown"), notStored)
	rule(t, "not an unknown ended service without a VM", cron("1 ann pve-1 ended"), notStored)
	rule(t, "but one with a VM", create("pve-1"), cron("1 ann pve-1 ended"), stored)
	rule(t, "and a single cancellation, which an older cron run must not undo", event("1 ann pve-1 ended"), stored)

	ended, month := steps(annPays, cron("1 ann pve-1 ended")), wait(keepEnded+time.Hour)
	deleted := steps(ended, remove("pve-1"))
	rule(t, "an ended service is forgotten 30 days later if its VM is deleted",
		deleted, wait(time.Hour), cron(), stored, month, event(), stored, cron(), notStored)
	rule(t, "or forgotten", deleted, forget("pve-1"), month, cron(), notStored)
	rule(t, "not while it has a VM", ended, month, cron(), stored)
	rule(t, "not while staff block its deleted VM", ended, abuseBlock("pve-1"), remove("pve-1"), month, cron(), stored)
	rule(t, "a block on the next VM with that id does not keep it",
		ended, recreate("pve-1"), otherCustomer("pve-1"), abuseBlock("pve-1"), month, cron(), notStored)
	rule(t, "a live service is never forgotten", cron("1 ann pve-1 active"), month, cron("1 ann pve-1 active"), stored)
}

func TestUrgentProblems(t *testing.T) {
	rule(t, "a debtor without a VM", cron("1 ann pve-1 suspended"), wantUrgent("1", true))
	rule(t, "a line with an error", cron("1 ann - active no such product"), wantUrgent("1", true))
	rule(t, "a refused line, which is not called outdated", cron("1 ann pve-1 unknown"), wantUrgent("1", true), wantOutdated("1", false))
	rule(t, "also for an ended service", event("1 ann pve-1 ended"), event("1 ann pve-1 unknown"), wantUrgent("1", true))
	rule(t, "not a paying customer without a VM", cron("1 ann pve-1 active"), wantProblem("1", "no VM"), wantUrgent("1", false))
	rule(t, "not a paying customer's typo", annPays, cron("1 ann pve-11 active"), wantUrgent("1", false))
	rule(t, "an ended service has no problem", cron("1 ann pve-1 ended"), wantProblem("1", ""))
}

func TestAFullFleetRefusesOnlyNewServices(t *testing.T) {
	store := fsmtest.New(t)
	read := func() *syncstate.State { return syncstate.Read(store.View(), "token:shop", fsm.ReasonUnpaid) }
	store.Apply(read().PutService(syncstate.Service{ID: "known", State: syncstate.Suspended}))
	// Lines without an id stand for new services, and only merge runs, to keep a report of this size quick.
	lines := make([]ReportedService, syncstate.MaxServices, syncstate.MaxServices+1)
	lines = append(lines, ReportedService{ID: "known", State: syncstate.Active})
	p := &planner{Fleet: Fleet{View: store.View(), State: read()}, report: &Report{Services: lines}}
	p.merge()
	if known, last := p.services[0], p.services[len(p.services)-1]; !known.current || last.current {
		t.Errorf("the known service has the problem %q, and the one beyond the limit %q", known.problem, last.problem)
	}
}
