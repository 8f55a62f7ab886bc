package customermail

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// The longest time for which the final state can wait: a new date needs its reserve and one more mail in an empty budget.
const longestWait = (reserveOfNewDate + 1) * refillTime

// transitions has the events that are possible in each state of a block, and the state after each.
var transitions = map[string]map[string]string{
	"":      {"block": started, "plan": planned, "wait": "", "elect": ""},
	started: {"renew": started, "pause": planned, "lift": "", "wait": started, "elect": started},
	planned: {"start": started, "move": planned, "lift": "", "wait": planned, "elect": planned},
}

// sequences returns all ways to continue some events by a number of further ones.
func sequences(events []string, more int) (all [][]string) {
	if more == 0 {
		return [][]string{events}
	}
	state := ""
	for _, event := range events {
		state = transitions[state][event]
	}
	for event := range transitions[state] {
		all = append(all, sequences(append(slices.Clone(events), event), more-1)...)
	}
	return all
}

// script changes one block, and reads the mails about it.
type script struct {
	*bed
	id, state string
	electing  bool // the leader changes while it collects the next change
	mailedAt  []time.Time
}

func (s *script) do(event string) {
	const week = 7 * 24 * time.Hour
	block, _ := s.View().Block(s.id)
	var op fsm.Op
	switch event {
	case "block":
		op = fsm.AddBlock{Target: fsm.Target{VM: "a1"}, EndsAt: s.now.Add(4 * week)}
	case "plan":
		op = fsm.AddBlock{Target: fsm.Target{VM: "a1"}, StartsAt: s.now.Add(week), EndsAt: s.now.Add(4 * week)}
	case "renew":
		op = fsm.PatchBlock{ID: s.id, EndsAt: new(block.EndsAt.Add(time.Hour))}
	case "move":
		op = fsm.PatchBlock{ID: s.id, StartsAt: new(block.StartsAt.Add(time.Hour))}
	case "start":
		op = fsm.PatchBlock{ID: s.id, StartsAt: new(time.Time), Grace: true}
	case "pause":
		op = fsm.Unblock{ID: s.id, Duration: week}
	case "lift":
		op = fsm.LiftBlock{ID: s.id}
	case "wait":
		s.rounds(refillTime)
	case "elect":
		s.planner, s.electing = Planner{}, true
	}
	if op == nil {
		return
	}
	if res := s.as("token:script", op); s.state == "" {
		s.id = res.Block.ID
	}
	s.state = transitions[s.state][event]
	for e := range s.View().Exemptions() { // that of a pause would postpone the next block
		if s.state == "" {
			s.Apply(fsm.EndExemption{ID: e.ID})
		}
	}
	s.rounds(time.Minute)
}

// rounds lets time pass, and then the leader plan until nothing is left.
func (s *script) rounds(d time.Duration) {
	for more := true; more; d = collectTime {
		plan := s.round(d)
		for range plan.Mails {
			s.mailedAt = append(s.mailedAt, s.now)
		}
		if more = plan.More; more && s.electing {
			s.planner, s.electing = Planner{}, false
		}
	}
}

// believed returns the state of the block according to the last mail, and its next date.
func (s *script) believed() (state string, date time.Time) {
	if len(s.mails) == 0 {
		return "", time.Time{}
	}
	switch f := s.mails[len(s.mails)-1].Facts; f.Type {
	case started, changed:
		return started, f.Ends
	case planned, rescheduled, paused:
		return planned, f.Starts
	}
	return "", time.Time{}
}

func (s *script) isUpToDate() bool {
	state, date := s.believed()
	block, _ := s.View().Block(s.id)
	return state == s.state && (state == "" || date.Equal(block.Due().Truncate(time.Minute)))
}

// check plays events, and returns the first rule that the mails break.
func (s *script) check(events []string) string {
	for _, event := range events {
		before := len(s.mails)
		s.do(event)
		state, _ := s.believed()
		switch {
		case s.state == started && state != started:
			return "a restricted customer has not heard of it"
		case len(s.mails) > before && !s.isUpToDate():
			return "a mail is out of date"
		case before < budgetMails-reserveOfNewDate && !s.isUpToDate():
			return "one of the first mails waits"
		}
	}
	s.rounds(longestWait)
	if !s.isUpToDate() {
		return "the last mail does not tell the final state"
	}
	count := len(s.mails)
	if s.rounds(keepRecord); len(s.mails) > count {
		return "a mail has no news"
	}
	for i, from := range s.mailedAt {
		for j, to := range s.mailedAt[i:] {
			if j+1 > budgetMails+int(to.Sub(from)/refillTime) {
				return "the mails exceed the budget"
			}
		}
	}
	return ""
}

func TestTheBudgetHoldsInAllShortSequences(t *testing.T) {
	for _, events := range slices.Concat(
		sequences(nil, 3),
		sequences([]string{"block", "renew", "renew"}, 3),
		sequences([]string{"block", "lift", "block", "lift"}, 3),
	) {
		s := &script{bed: newBed(t)}
		if broken := s.check(events); broken != "" {
			t.Fatalf("%s: %s; the mails are %s", events, broken, typesOf(s.mails))
		}
	}
}

func typesOf(mails []*Mail) string {
	var types []string
	for _, m := range mails {
		types = append(types, m.Facts.Type)
	}
	return strings.Join(types, " ")
}

func TestTheBudgetIsTheSameWhoeverFlaps(t *testing.T) {
	a1 := fsm.Target{VM: "a1"}
	limit := func(i int) fsm.AddBlock {
		return fsm.AddBlock{Target: a1, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6 * uint64(i+1)}}}
	}
	for name, c := range map[string]struct {
		actor string
		block func(i int) fsm.AddBlock
	}{
		"a person":    {"user:ann", func(int) fsm.AddBlock { return fsm.AddBlock{Target: a1} }},
		"a policy":    {"policy:spam", func(int) fsm.AddBlock { return fsm.AddBlock{Target: a1, Reason: "abuse", Incident: "mail"} }},
		"maintenance": {"token:script", func(int) fsm.AddBlock { return fsm.AddBlock{Target: a1, Reason: "maintenance"} }},
		"other rates": {"token:script", limit},
		"own reasons": {"token:script", func(i int) fsm.AddBlock { return fsm.AddBlock{Target: a1, Reason: fmt.Sprint("ticket-", i)} }},
	} {
		b := newBed(t)
		for i := range 10 {
			id := b.as(c.actor, c.block(i)).Block.ID
			b.wait(time.Minute)
			b.lift(id)
			b.wait(time.Minute)
		}
		first := typesOf(b.mails)
		if last := b.wait(2 * refillTime); first != "started lifted started lifted started" || last != "alice lifted" {
			t.Errorf("%s: the mails are %s, and later %q", name, first, last)
		}
	}
}

func TestLiftsThatHaveWaitedForLongDoNotArriveAsAFlood(t *testing.T) {
	b := newBed(t)
	for i := range 20 { // each start takes the mail that the budget has regained, so the lifts pile up
		id := b.block(fsm.AddBlock{Reason: fmt.Sprint("ticket-", i)})
		b.wait(0)
		b.lift(id)
		b.wait(refillTime)
	}
	b.want(longestWait, strings.Repeat("alice lifted, ", budgetMails-1)+"alice lifted")
	b.want(keepRecord, "")
}

func TestAScriptThatRenewsABlockLeavesMailsForUrgentNews(t *testing.T) {
	b := newBed(t)
	op := closeSMTP("")
	op.Target.VM, op.Duration = "a1", time.Hour
	id := b.as("token:script", op).Block.ID
	for range 20 {
		b.wait(5 * time.Minute)
		b.as("token:script", fsm.PatchBlock{ID: id, EndsAt: new(b.now.Add(time.Hour))})
	}
	b.lift(id)
	b.wait(0)
	if got := typesOf(b.mails); got != "started changed changed lifted" { //nolint:dupword // two mails about changes
		t.Errorf("the mails are %s", got)
	}
}

func TestAStricterStepMayUseTheLastMail(t *testing.T) {
	b := newBed(t)
	id := b.block(closeSMTP("mail"))
	b.want(0, "alice started")
	b.lift(id)
	b.want(0, "alice lifted")
	b.block(closeSMTP("mail"))
	b.want(0, "alice started")
	b.block(fsm.AddBlock{Incident: "mail", Terms: fsm.Terms{Direction: fsm.Out}})
	b.want(0, "alice changed")
	b.block(fsm.AddBlock{Incident: "mail"})
	b.want(0, "alice changed")
}

// useUp spends the budget of a block, which stays in force.
func (b *bed) useUp(op fsm.AddBlock) (id string) {
	for i := range budgetMails {
		if i%2 == 0 {
			id = b.block(op)
		} else {
			b.lift(id)
		}
		b.wait(0)
	}
	return id
}

func TestOtherServicesAndCausesHaveTheirOwnBudgets(t *testing.T) {
	b := newBed(t)
	b.useUp(fsm.AddBlock{Incident: "mail"})
	for _, op := range []fsm.AddBlock{{Incident: "scan"}, {Reason: "abuse"}, {Incident: "mail", Target: fsm.Target{VM: "a2"}}} {
		b.block(op)
		b.want(0, "alice started")
	}
	b.Apply(shared.Apps.Put("blog", shared.App{Account: "carol"}, nil))
	b.useUp(fsm.AddBlock{Target: fsm.Target{Account: "carol"}})
	b.Apply(shared.Apps.Put("shop", shared.App{Account: "carol"}, nil))
	b.want(0, "carol started")

	b = newBed(t)
	b.useUp(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}, Force: true}) // it has no reason for bob
	b.Apply(shared.Incidents.Put("q1", incident.Incident{VM: "b1", Owner: "bob", Kind: incident.QuotaNear, Began: b.now}, nil))
	b.want(0, "bob quota_near")
}

func TestARenamedVMKeepsItsBudget(t *testing.T) {
	b := newBed(t)
	b.useUp(fsm.AddBlock{})
	b.RunVM("a1", "shop", "n1", "192.0.2.1")
	b.block(closeSMTP(""))
	b.want(0, "")
}

func TestAMutedBlockInBetweenDoesNotRefillTheBudget(t *testing.T) {
	b := newBed(t)
	b.lift(b.useUp(fsm.AddBlock{}))
	muted := b.block(fsm.AddBlock{MailCustomer: "no"})
	b.want(0, "")
	b.lift(muted)
	b.want(0, "")
	b.block(fsm.AddBlock{})
	b.want(0, "")
	b.want(refillTime, "alice started")
}

func TestAWrongClockNeitherStopsNorRepeatsMails(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{})
	b.want(0, "alice started")
	b.lift(id)
	b.now = b.now.AddDate(1, 0, 0)
	b.want(0, "alice lifted")
	b.now = b.now.AddDate(-1, 0, 0)
	b.want(0, "")
	b.block(fsm.AddBlock{})
	b.want(0, "alice started")
}

func TestRecordsWithoutABudgetKeepTheirMeaning(t *testing.T) {
	// The record as 0.9.0 has stored it. Its id is fixed, because another one would make the block look new.
	const id = "87f529c108118c9623b1b4e757d574ad"
	const stored = `{"notice":{"account":"alice","service":{"vm":"a1","name":"a1","address":"192.0.2.1"},"facts":{"type":"started",` +
		`"effects":[{"kind":"drop","direction":"both"}],"reason":"manual","starts":"2027-01-03T13:00:00Z"},"block":"b1",` +
		`"created":"2027-01-03T13:00:28Z"%s}%s}`
	gone := fmt.Sprintf(`,"gone":%q`, time.Now().Add(-time.Minute).Format(time.RFC3339))
	for name, c := range map[string]struct {
		notice, record string
		inForce        bool
		want           string
	}{
		"in force":                {"", `,"returns":3`, true, ""},
		"muted":                   {`,"muted":true`, "", true, ""},
		"muted, and over":         {`,"muted":true`, "", false, ""},
		"its end waits":           {"", gone + `,"returns":3`, false, "alice lifted"},
		"back before that mail":   {"", gone, true, ""},
		"its end was mailed":      {"", gone + `,"closed":true`, false, ""},
		"back after the end mail": {"", gone + `,"closed":true,"returns":3`, true, "alice started"},
	} {
		b := newBed(t)
		if block := b.block(fsm.AddBlock{}); !c.inForce {
			b.lift(block)
		}
		b.Apply(fsm.PutObject{Kind: kindRecord.Name(), ID: id, Data: fmt.Sprintf(stored, c.notice, c.record)})
		if got := b.wait(0) + b.wait(2*keepRecord); got != c.want {
			t.Errorf("%s: the mails are %q, want %q", name, got, c.want)
		}
	}
}
