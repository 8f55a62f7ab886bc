package response

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

func TestAnExemptionLiftsTheBlocksOfEarlierIncidentsThatItCovers(t *testing.T) {
	vm, relay, other := fsm.Target{VM: "vm-1"}, netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("203.0.113.9/32")
	for name, c := range map[string]struct {
		subject fsm.Target
		from    fsm.Cause
		want    string
	}{
		"its rate":            {vm, fsm.Cause{Incident: "mail", Rate: 500}, "lifted"},
		"a lower rate":        {vm, fsm.Cause{Incident: "mail", Rate: 300}, "active"},
		"another kind":        {vm, fsm.Cause{Incident: "scan", Rate: 500}, "active"},
		"its destination":     {vm, fsm.Cause{Incident: "mail", Remote: relay}, "lifted"},
		"another destination": {vm, fsm.Cause{Incident: "mail", Remote: other}, "active"},
		"an ignored relay":    {fsm.Target{Prefix: relay}, fsm.Cause{Incident: "mail", Remote: relay}, "lifted"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.policy("spam", spam)
			_, stop := f.lead()
			defer stop()
			f.incident("i1", "vm-1", "mail", false)
			synctest.Wait()
			f.Apply(fsm.PutObject{Kind: incident.Object, ID: "i1", Data: `{"vm":"vm-1","kind":"mail","peak":400,"ended":"` +
				time.Now().Format(time.RFC3339) + `","seen":{"destinations":[{"of":"198.51.100.25","percent":98}]}}`})
			want(t, "before", f.blocks("vm-1"), "ports active 10m")
			f.Apply(fsm.GrantExemption{Subject: c.subject, From: c.from})
			want(t, name, f.blocks("vm-1"), "ports "+c.want+" 10m")
		})
	}
}

func TestAnExpectedIncidentEndsStepsThatAreNotBlocks(t *testing.T) {
	a := Response{State: stateActing, SynProxy: (&StepRequest{Kind: kindSynProxy}).attacked(incident.Summary{
		ToPorts: []incident.Share{{Of: "TCP 443", Percent: 100}},
	})}
	s := situation{incident: &incident.Incident{Expected: &incident.ExpectedTraffic{}}, response: &a, expected: true}
	s.response = decide(&s).response
	if !a.lasts() || s.response.lasts() || s.response.State != stateOver || decide(&s).response != nil {
		t.Errorf("the answer is %+v", s.response)
	}
}
