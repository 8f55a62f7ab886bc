package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestStaffAreToldWhatABlockDoes(t *testing.T) {
	mail := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	for want, op := range map[string]fsm.AddBlock{
		"cut off":                                       {Terms: fsm.Terms{Kind: fsm.Drop}},
		"cut off with an error for senders":             {Terms: fsm.Terms{Kind: fsm.Reject}},
		"cut off behind a suspension page":              {Terms: fsm.Terms{Kind: fsm.Redirect}},
		"slowed down to 2.5 Mbit/s on public networks":  {Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 2_500_000}, PublicOnly: true}},
		"barred from using tcp/25 for outgoing traffic": {Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: mail}},
		"protected with a limit on new connections":     {Terms: fsm.Terms{Kind: fsm.Gate}},
	} {
		b, chat := newBed(t), newMattermost(t)
		b.set("recipients/noc", chat.hook())
		b.set("rules/noc", Rule{Events: []string{blockSet, blockLifted}, Recipients: []string{"noc"}})
		b.RunVM("101", "shop", "n1", "192.0.2.7")
		op.Target.VM = "101"
		b.Apply(fsm.LiftBlock{ID: b.Apply(op).Block.ID})
		b.leader().run(3 * time.Second)
		b.sender("n1").round(t, b.now)
		got := strings.Join(chat.posts, "")
		if !strings.Contains(got, "shop was "+want+" by ") || !strings.Contains(got, "Its effect was: "+want+".") {
			t.Errorf("the chat has %q, want %q", got, want)
		}
	}
}

func TestTheStaffsTextForEveryForm(t *testing.T) {
	for _, tag := range []string{"en", "ru"} {
		w := wordsOf(tag)
		fsmtest.Golden(t, "effects_"+tag, fsmtest.TextTable(t, func(f fsmtest.Form) string { return w.staffEffect(f.Block) }))
	}
}

func TestNoNotificationWordsAProtectionAsAPunishment(t *testing.T) {
	later := time.Now().Add(time.Hour)
	for _, f := range fsmtest.Protections(t) {
		s := fsmtest.NewForForms(t)
		id := s.Apply(f.Add).Block.ID
		m := &Message{Topic: "block", Count: 1}
		for _, e := range []Occurrence{
			{Type: blockSet, Ends: later}, {Type: blockSet, Starts: later}, {Type: blockSet, By: "policy:p", Ends: later}, {Type: blockStarted},
			{Type: blockLifted, Starts: later}, {Type: blockEnded}, {Type: blockEnded, By: fsm.ByNoConfirmation},
		} {
			e.Block, e.VM, e.Kind = id, fsmtest.FormVM, fsm.ReasonAttack
			m.Events = append(m.Events, e, *e.forCustomers())
		}
		for _, tag := range []string{"en", "ru"} {
			_, text := write(m.withBlocks(s.View()), &Recipient{Language: tag})
			fsmtest.WantNoPunishment(t, f, text)
		}
	}
}

func TestAGateThatOutlastsItsAttackIsNoBlock(t *testing.T) {
	b := newBed(t)
	b.RunVM("web", "web", "n1", "192.0.2.77")
	gate := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: fsm.Terms{Kind: fsm.Gate}, Reason: fsm.ReasonAttack}).Block
	i := incident.Incident{VM: "web", Kind: "syn_flood", Began: gate.CreatedAt}
	i.End(i.Began, incident.EndQuiet)
	end := b.occurrencesOf(i)[1]
	m := &Message{Count: 1, Events: []Occurrence{*end, *end.forCustomers()}}
	if _, text := write(m.withBlocks(b.View()), &Recipient{}); strings.Count(text, "Its protection is still on") != 2 {
		t.Error(text)
	}
}

func TestAGateIsNoRestrictionThatRemains(t *testing.T) {
	b := newCustomerBed(t)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, Terms: fsm.Terms{Kind: fsm.Gate}, Reason: fsm.ReasonAttack})
	drop := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, Reason: fsm.ReasonAbuse}).Block
	b.read()
	b.Apply(fsm.LiftBlock{ID: drop.ID})
	mails, _, events := b.read()
	if !strings.Contains(mails, "has been lifted") || strings.Contains(mails, "another restriction") {
		t.Errorf("the mails are %q", mails)
	}
	if !strings.Contains(events, "We have lifted") || strings.Contains(events, "Other restrictions") {
		t.Errorf("the events are %q", events)
	}
}
