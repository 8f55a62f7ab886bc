package notify

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/gateway"
	"github.com/palisade/palisade/fsm"
)

func TestACustomerHearsOfAReportOnceItIsConfirmed(t *testing.T) {
	b := newBed(t)
	b.RunVM("web", "web", "n1", "192.0.2.77")
	b.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
	for who, owners := range map[string][]string{"alice": {"alice"}, "staff": nil} {
		b.set("recipients/"+who, Recipient{Channel: gateway.Email, Address: who + "@example.com"})
		b.set("rules/"+who, Rule{Events: []string{"incident"}, Recipients: []string{who}, Owners: owners})
	}
	l := b.leader()
	l.run(time.Second)
	after := func(op fsm.Op, alice, staff int) {
		t.Helper()
		b.Apply(op)
		l.run(3 * time.Second)
		got := map[string]int{}
		for _, m := range b.messages() {
			got[m.Recipient] += m.Count
		}
		if got["alice"] != alice || got["staff"] != staff {
			t.Errorf("events by recipient: %v, want %d and %d", got, alice, staff)
		}
	}
	report := func(c incident.Case) fsm.Op {
		return feature.PutObject(incident.Object, "c1", incident.Incident{VM: "web", Owner: "alice", Kind: "report_mail", Case: &c}, 0)
	}
	after(report(incident.Case{Check: incident.NotSeen}), 0, 1)
	after(report(incident.Case{Check: incident.NotMeasurable}), 0, 1)
	after(report(incident.Case{Check: incident.Confirmed}), 1, 2)
	after(report(incident.Case{Check: incident.Confirmed, LastReport: time.Now()}), 1, 2)
	after(feature.PutObject(customers.KindFixed, "c1", customers.Fixed{Account: "alice", VM: "web", Incident: "c1"}, 0), 1, 3)
}
