package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/notify/gateway"
	"github.com/palisade/palisade/fsm"
)

// TestAPolicyThatWaitsTellsWhoDecides: the people who can decide get one message, which says how. Customers can't decide, and get none.
func TestAPolicyThatWaitsTellsWhoDecides(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident:mail")
	b.tell("bob", "decision")
	b.tell("eve", "incident:scan")
	b.set("recipients/customer", Recipient{Channel: gateway.Email, Address: "c@example.com"})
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
	o, _ := b.View().Object(feature.ObjectAnswer, "20261221-120000-1")
	b.Apply(fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: o.Data}) // the same answer is written again
	l.run(3 * time.Second)
	b.leader().run(3 * time.Second)
	expectMessage()

	m := b.messages()[0].Message
	m.Events[0].Link = "https://192.0.2.1:8440/incidents/20261221-120000-1"
	for _, language := range []string{"en", "ru"} {
		_, text := write(&m, &Recipient{Channel: gateway.SMS, Language: language})
		for _, want := range []string{"spam", "shop", "palisade answer accept 20261221-120000-1", m.Events[0].Link} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: %q lacks %q", language, text, want)
			}
		}
	}
}
