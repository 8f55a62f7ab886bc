package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestAPolicyThatWaitsTellsWhoDecides: the people who can decide get one message, which says how. Customers can't decide, and get none.
func TestAPolicyThatWaitsTellsWhoDecides(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident:mail")
	b.tell("bob", "decision")
	b.tell("eve", "incident:scan")
	b.set("recipients/customer", Recipient{Channel: channel.Email, Address: "c@example.com"})
	b.set("rules/customer", Rule{Events: []string{"incident"}, Recipients: []string{"customer"}, Owners: []string{"acct"}})
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "acct"})
	b.leader().run(time.Second)
	expectMessage := func() {
		t.Helper()
		if got := b.summary(); len(b.messages()) != 2 || !strings.Contains(got, "ann waiting 1") || !strings.Contains(got, "bob waiting 1") {
			t.Fatalf("the messages are %q", got)
		}
	}
	b.propose("20261221-120000-1", "101", "")
	l := b.leader()
	l.run(3 * time.Second)
	expectMessage()
	o, _ := b.View().Object(shared.ResponseName, "20261221-120000-1")
	b.Apply(fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: o.Data}) // the same answer is written again
	l.run(3 * time.Second)
	b.leader().run(3 * time.Second)
	expectMessage()

	m := b.messages()[0].Message
	m.Events[0].Link = "https://192.0.2.1:8440/incidents/20261221-120000-1"
	for _, language := range []string{"en", "ru"} {
		_, text := write(&m, &Recipient{Channel: channel.SMS, Language: language})
		for _, want := range []string{"spam", "shop", m.Events[0].Link} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %q lacks %q", language, text, want)
			}
		}
	}
}

// TestAMessageSaysWhatAPolicyHasDone: customers get neither the name of the policy nor the address of the management page.
func TestAMessageSaysWhatAPolicyHasDone(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	mail := fsm.AddBlock{Target: fsm.Target{VM: "101"},
		Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}}
	b.Apply(fsmtest.PutObject(shared.ResponseName, "i1", shared.Response{Policy: "spam", Blocks: []string{b.Apply(mail).Block.ID}}, 0))
	e := &Occurrence{Type: incidentBegun, Kind: "mail", VM: "101", Incident: "i1"}
	e.setAnswer(b.View())
	e.Link = "https://192.0.2.1:8440/incidents/i1"
	subject, text := write(&Message{Count: 1, Events: []Occurrence{*e}}, &Recipient{Channel: channel.Email})
	if !strings.HasSuffix(subject, "Policy spam has acted: mail out closed") || !strings.HasSuffix(text, " "+e.Link+"\n") {
		t.Errorf("subject %q, text %q", subject, text)
	}
	_, text = write(&Message{Count: 1, Events: []Occurrence{*e.forCustomers()}}, &Recipient{Channel: channel.Email})
	if strings.Contains(text, "Policy") || strings.Contains(text, "https:") {
		t.Errorf("a customer gets %q", text)
	}
}
