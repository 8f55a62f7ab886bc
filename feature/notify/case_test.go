package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestACustomerHearsOfAReportOnceItIsConfirmed(t *testing.T) {
	b := newBed(t)
	b.RunVM("web", "web", "n1", "192.0.2.77")
	b.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
	for who, owners := range map[string][]string{"alice": {"alice"}, "staff": nil} {
		b.set("recipients/"+who, Recipient{Channel: channel.Email, Address: who + "@example.com"})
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
		return fsmtest.PutObject(incident.Object, "c1", incident.Incident{VM: "web", Owner: "alice", Kind: "report_mail", Case: &c}, 0)
	}
	after(report(incident.Case{Check: incident.NotSeen}), 0, 1)
	after(report(incident.Case{Check: incident.NotMeasurable}), 0, 1)
	after(report(incident.Case{Check: incident.Confirmed}), 1, 2)
	after(report(incident.Case{Check: incident.Confirmed, LastReport: time.Now()}), 1, 2)
	after(fsmtest.PutObject(customers.KindFixed.Name(), "c1", customers.Fixed{Account: "alice", VM: "web", Incident: "c1"}, 0), 1, 3)
}

func TestACustomerIsToldWhatToRemoveAndWhatIsClosed(t *testing.T) {
	b := newBed(t)
	b.RunVM("web", "web", "n1", "192.0.2.77")
	b.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.In, Ports: []fsm.PortRange{{Protocol: 6, First: 443, Last: 443}}}, Reason: "abuse"}).Block
	b.Apply(fsmtest.PutObject(incident.Object, "c1", incident.Incident{VM: "web", Owner: "alice", Kind: "report_phishing",
		Case: &incident.Case{ConfirmedBy: "user:ann"}}, 0))
	b.Apply(fsmtest.PutObject(shared.ResponseName, "c1", shared.Response{Blocks: []string{block.ID}}, 0))
	b.Apply(fsmtest.PutObject(customers.KindPages.Name(), "c1", customers.Pages{URLs: []string{"https://shop.example/a.(b)\n<c>"}}, 0))
	end := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	for want, event := range map[string]Occurrence{
		"hxxps[:]//shop[.]example/a[.]%28b%29%0A%3Cc%3E": {Type: incidentBegun, Kind: "report_phishing", Incident: "c1"},
		"2099-01-01 00:00 UTC":                           {Type: blockSet, Block: block.ID, By: "user:STAFF", Kind: "STAFF", Ends: end},
		"web":                                            {Type: blockSet, Block: block.ID, By: "policy:STAFF", Ends: end},
	} {
		event.VM, event.Owner = "web", "alice"
		e := event.forCustomers()
		e.facts = factsOf(b.View(), e)
		for _, language := range []string{"en", "ru"} {
			_, text := write(&Message{Count: 1, Events: []Occurrence{*e}}, &Recipient{Channel: channel.Email, Language: language})
			if !strings.Contains(text, want) || !strings.Contains(text, "TCP 443 (HTTPS)") || strings.Contains(text+e.By, "STAFF") ||
				strings.Contains(text, "2099") != strings.Contains(want, "2099") {
				t.Errorf("want %s, the port, no staff and no end that moves: %s", want, text)
			}
		}
	}
}

func TestRecipientsOfAnAccountAreItsContacts(t *testing.T) {
	b := newBed(t)
	for who, owners := range map[string][]string{"alice": {"alice"}, "bob": {"bob"}, "staff": nil} {
		b.set("recipients/"+who, Recipient{Channel: channel.Email, Address: who + "@example.com"})
		b.set("rules/"+who, Rule{Events: []string{"incident"}, Recipients: []string{who}, Owners: owners})
	}
	for from, want := range map[string]bool{"A <Alice@example.com>": true, "bob@example.com": false, "staff@example.com": false, "": false} {
		if customers.WritesFrom(b.View(), "alice", from) != want {
			t.Errorf("%q: want %v", from, want)
		}
	}
}
