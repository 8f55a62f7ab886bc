package notify

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestAnAttackOnManyVMsIsOneMessage(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	l := b.leader()
	l.run(time.Second)
	b.attack(0, 600)
	l.run(decideEvery)
	b.attack(600, 400)
	l.run(2 * time.Second)
	b.want("ann waiting 1000")
	m := b.messages()[0]
	if len(m.Events) != listed || !m.After.IsZero() || len(m.Data) > fsm.MaxObjectBytes/2 {
		t.Fatalf("it lists %d events, waits until %v, and has %d bytes", len(m.Events), m.After, len(m.Data))
	}

	// The next incidents are collected in a second message.
	for i := range 5 {
		b.attack(2000+i, 1)
		l.run(5 * time.Second)
	}
	b.want("ann waiting 1000, ann waiting 5")
	if second := b.messages()[1]; second.After.Before(b.now.Add(4 * time.Minute)) {
		t.Errorf("it is sent at %v, want about 5 minutes after %v", second.After, b.now)
	}
}

func TestAFewEventsAreToldAtOnce(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "block_set", "block_lifted")
	l := b.leader()
	l.run(time.Second)
	for range 4 {
		id := b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct"}, Reason: "abuse"}).Block.ID
		l.run(2 * time.Second)
		b.Apply(fsm.LiftBlock{ID: id})
		l.run(2 * time.Second)
	}
	if got := b.messages(); len(got) != 8 {
		t.Fatalf("%d messages, want 8: %s", len(got), b.summary())
	}
	for _, m := range b.messages() {
		if !m.After.IsZero() {
			t.Errorf("%s waits until %v", m.ID, m.After)
		}
	}
}

func TestTheDeciderWaitsForAPauseButNotForLong(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	l := b.leader()
	l.run(time.Second)
	b.attack(0, 1)
	l.run(time.Second)
	b.want("")
	l.run(decideEvery) // a second after the event
	b.want("ann waiting 1")
	for i := range 6 { // the last one comes 2.5 s after the first
		b.want("ann waiting 1")
		b.attack(1+i, 1)
		l.run(decideEvery)
	}
	b.want("ann waiting 1, ann waiting 6")
}

func TestWithoutMessagesTheProgressIsRarelyWritten(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "block_set")
	l := b.leader()
	l.run(time.Second)
	writes := func(after time.Duration) uint64 {
		before := b.View().Index()
		b.now = b.now.Add(after)
		l.run(3 * time.Second)
		return b.View().Index() - before
	}
	b.attack(0, 1)
	if n := writes(0); n != 0 {
		t.Errorf("%d writes just after an event that no rule selects, want none", n)
	}
	if n := writes(saveEvery); n != 1 {
		t.Errorf("%d writes %s after that event, want 1", n, saveEvery)
	}
	if n := writes(saveEvery); n != 0 {
		t.Errorf("%d writes without events, want none", n)
	}
}

func TestEachRecipientOfTheOpenRulesIsToldOnce(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	b.tell("bob", "incident")
	b.set("rules/bob", Rule{Events: []string{"incident"}, Recipients: []string{"bob"}, Days: b.anotherDay()})
	b.Apply(kindRule.Put("all", Rule{Events: []string{"incident"}, Recipients: []string{"deleted", "ann"}}, nil))
	l := b.leader()
	l.run(time.Second)
	b.attack(0, 1)
	l.run(2 * time.Second)
	b.want("ann waiting 1")
}

// While an incident grows, it is written into the state again and again. People are told only of its beginning and its end.
func TestAGrowingIncidentIsToldOnce(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident", "incident_over")
	b.leader().run(time.Second)
	for peak := 100.0; peak < 10_000; peak *= 2 {
		b.Apply(b.incident(1, peak, nil))
		b.leader().run(2 * time.Second) // each time another node leads
	}
	b.want("ann waiting 1")
	b.Apply(b.incident(1, 10_000, new(b.now.UTC())))
	b.leader().run(2 * time.Second)
	b.want("ann waiting 1, ann waiting 1")
}

// TestEachEventIsDecidedOnce lets a leader die at each point of a decision.
func TestEachEventIsDecidedOnce(t *testing.T) {
	lost := errors.New("no answer")
	for name, fail := range map[string]func(b *bed){
		"before the decision is committed": func(b *bed) { b.FailWith = func(fsm.Command) error { return lost } },
		"before the answer to it":          func(b *bed) { b.FailAfter = lost },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			b.tell("ann", "incident")
			old := b.leader()
			old.run(time.Second)
			b.attack(0, 3)
			b.Set(func() { fail(b) })
			failed := false
			for range 4 {
				failed = old.step(t.Context(), b.now) != nil || failed
				b.now = b.now.Add(decideEvery)
			}
			if !failed {
				t.Fatal("the leader did not fail")
			}
			b.Set(func() { b.FailWith, b.FailAfter = nil, nil })
			b.leader().run(3 * time.Second)
			old.revision = 0 // as Run does after an error; the old leader believes that it still leads
			old.run(3 * time.Second)
			b.want("ann waiting 3")
		})
	}
}

// Two nodes that both believe that they lead must not tell an event twice.
func TestTwoLeadersDecideOnce(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	one, two := b.leader(), b.leader()
	one.run(time.Second)
	two.run(time.Second)
	b.attack(0, 1)
	for range 8 {
		for _, l := range []*leader{one, two} {
			if l.step(t.Context(), b.now) != nil {
				l.revision = 0
			}
		}
		b.now = b.now.Add(decideEvery)
	}
	b.want("ann waiting 1")
}

// What happened while the change feed could not be followed is found in the state.
func TestEventsAreFoundWithoutTheFeed(t *testing.T) {
	b := newBed(t)
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	before := b.View().Index()
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "abuse", Note: "spam"}).Block
	lifted := b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct"}}).Block
	b.Apply(fsm.LiftBlock{ID: lifted.ID})
	b.attack(0, 1)
	found := new(finder).changedSince(b.View(), before)
	var got []string
	for _, e := range found {
		got = append(got, e.key)
	}
	if len(got) != 3 || got[0] != "block_set "+block.ID || got[1] != "block_lifted "+lifted.ID ||
		got[2] != "incident 20261221-120000-00000000" {
		t.Fatalf("found %q", got)
	}
	if e := found[0]; e.Name != "shop" || e.Node != "n1" || e.Text != "spam" || e.By != "node:n1" {
		t.Errorf("the block is %+v", e)
	}
	if more := new(finder).changedSince(b.View(), b.View().Index()); len(more) != 0 {
		t.Errorf("found %d events after the last index", len(more))
	}
}

// A rule covers only events after its creation, also if another node leads by then.
func TestARuleTellsOfNothingOld(t *testing.T) {
	b := newBed(t)
	b.attack(0, 5)
	b.leader().run(time.Second)
	b.tell("ann", "incident")
	b.leader().run(3 * time.Second)
	b.want("")
	b.attack(10, 1)
	b.leader().run(3 * time.Second)
	b.want("ann waiting 1")
	if status, text := b.call(http.MethodDelete, "/v1/notify/rules/ann", nil); status != http.StatusNoContent {
		t.Fatal(status, text)
	}
	b.leader().run(time.Second)
	if _, kept := b.View().Object(kindProgress.Name(), progressID); kept {
		t.Error("without rules, the progress is still there")
	}
}

// While a gateway is down for hours, events are collected in a few messages, even if there is one every minute.
func TestAnOutageDoesNotFillTheState(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	b.hook("billing", "https://billing.example.com/", "incident")
	l := b.leader()
	l.run(time.Second)
	const minutes = 5 * 60
	for i := range minutes {
		b.attack(i, 1)
		l.run(2 * time.Second)
		b.now = b.now.Add(time.Minute - 2*time.Second)
	}
	count, sent := map[string]int{}, map[string]int{}
	for _, m := range b.messages() {
		count[m.Recipient]++
		sent[m.Recipient] += m.Count
	}
	if sent["ann"] != minutes || sent["billing"] != minutes || count["ann"] > 40 || count["billing"] > 50 {
		t.Errorf("%v events are in %v messages, want %d in few", sent, count, minutes)
	}
}

// TestAnIncidentThatGoesOnHidesNoOther: an incident was declared over too early. One command opens it again and begins another one, of
// which people must be told.
func TestAnIncidentThatGoesOnHidesNoOther(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident", "incident_over")
	l := b.leader()
	l.run(time.Second)
	first := b.incident(0, 1000, nil)
	b.Apply(first)
	l.run(2 * time.Second)
	b.Apply(b.incident(0, 1000, new(b.now.UTC())))
	l.run(2 * time.Second)
	b.Apply(fsm.Batch{Ops: []fsm.Op{first, b.incident(1, 1000, nil)}})
	l.run(2 * time.Second)
	b.want("ann waiting 1, ann waiting 1, ann waiting 1")
	if m := b.messages()[2]; m.Events[0].VM != "vm1" {
		t.Errorf("the last message is %+v", m.Events)
	}
}

// TestALongIncidentIsToldOnce: an incident that grows is not announced again, even if many others have begun and ended since, and the
// message about it was deleted.
func TestALongIncidentIsToldOnce(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	l := b.leader()
	l.run(time.Second)
	b.attack(0, 1)
	l.run(2 * time.Second)
	b.attack(1, maxAnnounced-1)
	l.run(2 * time.Second)
	var ended fsm.Batch
	for i := 1; i < maxAnnounced; i++ {
		ended.Ops = append(ended.Ops, b.incident(i, 1000, new(b.now.UTC())))
	}
	b.Apply(ended)
	b.attack(2*maxAnnounced, 1)
	l.run(2 * time.Second)
	for _, m := range b.messages() {
		b.Apply(fsm.DeleteObject{Kind: kindMessage.Name(), ID: m.ID})
	}
	b.Apply(b.incident(0, 9000, nil))
	l.run(2 * time.Second)
	b.want("")
}
