package report

import (
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestWhichMeasurementACaseKeeps(t *testing.T) {
	const yes, no, open = incident.Confirmed, incident.NotSeen, incident.NotMeasurable
	now := time.Now()
	past := func(check incident.Check) measurement {
		return measurement{Check: check, To: now.Add(-time.Hour), Enough: 5}
	}
	pending := func(check incident.Check) measurement { return measurement{Check: check, To: now, Enough: 5} }
	uncounted := func(check incident.Check) measurement { return measurement{Check: check, To: now} }
	for name, c := range map[string]struct {
		first, second measurement
		replaces      bool
	}{
		"a stronger result":                          {past(no), past(open), true},
		"a weaker result":                            {past(open), past(no), false},
		"an old report does not end a pending check": {pending(no), past(open), false},
		"unless it is confirmed":                     {pending(no), past(yes), true},
		"or the check can't confirm anything":        {uncounted(no), past(open), true},
		"a stronger result that is pending too":      {pending(no), pending(open), true},
		"a fresh report gets its check":              {past(open), pending(no), true},
		"but not if it can't be confirmed":           {past(open), uncounted(no), false},
		"nor while another check is pending":         {pending(open), pending(no), false},
		"nor if the case is confirmed":               {past(yes), pending(no), false},
	} {
		fleet := apitest.New(t)
		all := &cases{node: featuretest.Node(fleet, feature.Node{})}
		stored := storedCase{id: "c1", Incident: incident.Incident{VM: "vm-1", Kind: "report_mail", Case: &incident.Case{}}}
		c.first.enter(&stored.Incident)
		all.join(t.Context(), stored, &filing{Measurement: c.second}, now)
		want := c.first.Check
		if c.replaces {
			want = c.second.Check
		}
		if got, _ := shared.Incidents.Get(fleet.View(), "c1"); got.Case == nil || got.Case.Check != want {
			t.Errorf("%s: the case is %+v, want %s", name, got.Case, want)
		}
	}
}

func TestANodeReportsCountsOnlyForOpenCasesOfItsVMs(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		vm    string
		ended *time.Time
		asked bool
	}{
		"an open case":   {"vm-1", nil, true},
		"a closed case":  {"vm-1", &now, false},
		"a forgotten VM": {"vm-2", nil, false},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "vm-1", "n1")
		i := incident.Incident{VM: c.vm, Kind: "report_mail", Ended: c.ended, Case: &incident.Case{Check: incident.Confirmed}}
		fleet.Apply(shared.Incidents.Put(incident.CaseID(now, i.VM, i.Kind), i, nil))
		all := &cases{node: featuretest.Node(fleet, feature.Node{})}
		if asked := len(all.section(fleet.View())("n1").Questions) > 0; asked != c.asked {
			t.Errorf("%s: the node is asked: %t, want %t", name, asked, c.asked)
		}
	}
}
