package response

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestAResponseFollowsOnlyAnOpenCaseToANewID(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*fleet) // happens while no leader runs
		wantVM string
	}{
		{"the case is open", func(*fleet) {}, "vm-2"},
		{"the case is closed", func(f *fleet) { f.incident("c1", "vm-1", "", true) }, "vm-1"},
		{"the new VM is sold", func(f *fleet) {
			f.changeIncident("c1", func(i *incident.Incident) { i.VM, i.Case.MovedAt = "vm-2", time.Now() })
			f.ApplyAsStaff(fsm.DeclareVM{ID: "vm-2", Owner: "bob"})
		}, "vm-1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.policy("spam", `{"on":["report_mail"],"mode":"act","steps":[{"kind":"drop"}]}`)
				report := incident.Incident{VM: "vm-1", Owner: "alice", Kind: "report_mail", Began: time.Now()}
				report.Case = &incident.Case{ConfirmedBy: "user:ann"}
				f.Apply(shared.Incidents.Put("c1", report, nil))
				_, stop := f.lead()
				want(t, "at first", f.state("c1"), stateActing)
				stop()

				f.Apply(shared.Successions.Put("vm-1", shared.Succession{State: shared.Followed, VM: "vm-2"}, nil))
				c.change(f)
				_, stop = f.lead()
				defer stop()
				synctest.Wait()
				want(t, "the response's VM", responses(f.View())["c1"].VM, c.wantVM)
			})
		})
	}
}

func TestAfterAnIDIsReusedOnlyTheSameCustomerGetsAResponse(t *testing.T) {
	for name, c := range map[string]struct {
		began    time.Duration // relative to the reuse
		owner    string        // of the new VM
		responds bool
	}{
		"an earlier incident, and another customer": {-time.Minute, "bob", false},
		"an earlier incident of the same customer":  {-time.Minute, "alice", true},
		"an incident of the new VM":                 {time.Minute, "bob", true},
	} {
		f := newFleet(t)
		f.policy("spam", spam)
		f.Apply(fsm.ReplaceVM{ID: "vm-1"})
		vm := f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: c.owner}).VM
		found := incident.Incident{VM: "vm-1", Owner: "alice", Kind: "mail", Began: vm.IDReusedAt.Add(c.began)}
		if got := choose(policies(f.View()), f.View(), &found) != nil; got != c.responds {
			t.Errorf("%s: a policy responds: %t, want %t", name, got, c.responds)
		}
	}
}

func TestNoResponseBeginsOnAnIDThatTheVMHasLeft(t *testing.T) {
	leading(t, `{"on":["report_mail"],"mode":"act","steps":[{"kind":"drop"}]}`, func(t *testing.T, f *fleet) {
		f.Apply(shared.Successions.Put("vm-1", shared.Succession{State: shared.Followed, VM: "vm-2"}, nil))
		report := incident.Incident{VM: "vm-1", Owner: "alice", Kind: "report_mail", Began: time.Now()}
		report.Case = &incident.Case{ConfirmedBy: "user:ann"}
		f.Apply(shared.Incidents.Put("c1", report, nil))
		want(t, "while the case has the old id", f.state("c1")+f.blocks("vm-1"), "")
		f.changeIncident("c1", func(i *incident.Incident) { i.VM, i.Case.MovedAt = "vm-2", time.Now() })
		want(t, "once it has the new id", f.blocks("vm-2"), "drop active 10m")
	})
}
