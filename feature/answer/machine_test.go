package answer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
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
			f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "bob"})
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
				want(t, "the response's VM", answers(f.View())["c1"].VM, c.wantVM)
			})
		})
	}
}
