package notify

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func visitor() *fsm.Senders {
	return &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
}

func TestNobodyTakesAFilterForASuspension(t *testing.T) {
	b := newCustomerBed(t)
	b.read()
	for _, target := range []fsm.Target{{ToVM: "b1"}, {ToAccount: "bob"}} {
		block := b.Apply(fsm.AddBlock{Target: target, Terms: fsm.Terms{From: visitor()}, Reason: fsm.ReasonAbuse}).Block
		if mails, page, events := b.read(); mails != "" || events != "" || !strings.Contains(page, "203.0.113.7") {
			t.Errorf("a block on %s: mails %q, events %q, page %s", target, mails, events, page)
		}
		b.Apply(fsm.LiftBlock{ID: block.ID})
		if mails, _, events := b.read(); mails != "" || events != "" {
			t.Errorf("the end of a block on %s: mails %q, events %q", target, mails, events)
		}
	}
}

func TestTheBlockOfAnAttacksSourcesIsNoRestrictionAtItsEnd(t *testing.T) {
	b := newBed(t)
	b.RunVM("web", "web", "n1", "192.0.2.77")
	b.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "web"}, Terms: fsm.Terms{From: visitor()}, Incident: "flood_in"}).Block
	b.Apply(shared.Responses.Put("i1", shared.Response{VM: "web", Blocks: []string{block.ID}}, nil))
	i := incident.Incident{VM: "web", Owner: "alice", Kind: "flood_in", Began: block.CreatedAt}
	i.End(i.Began, incident.EndQuiet)
	if end := b.occurrencesOf(i)[1]; !end.Blocked || end.forCustomers().Blocked {
		t.Errorf("staff get %+v, and the customer %+v", end, end.forCustomers())
	}
}

func TestStaffAreToldOfAFilter(t *testing.T) {
	b, chat := newBed(t), newMattermost(t)
	b.set("recipients/noc", chat.hook())
	b.set("rules/noc", Rule{Events: []string{blockSet}, Recipients: []string{"noc"}})
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "101"}, Terms: fsm.Terms{From: visitor()}})
	b.leader().run(3 * time.Second)
	b.sender("n1").round(t, b.now)
	if got := strings.Join(chat.posts, ""); !strings.Contains(got, "raffic to 101 was closed for 203.0.113.7") {
		t.Errorf("the chat has %q", got)
	}
}
