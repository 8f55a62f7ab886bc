package customermail

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const childAbuse = "report_child_abuse"

// bed is a fleet in which alice has the VMs a1 and a2, and bob has b1.
type bed struct {
	*apitest.Fleet
	t       *testing.T
	now     time.Time
	planner Planner
	mails   []*Mail
}

func newBed(t *testing.T) *bed {
	b := &bed{Fleet: apitest.New(t), t: t, now: time.Now()}
	b.Form()
	var history []tenancy.Change
	for i, vm := range [][2]string{{"a1", "alice"}, {"a2", "alice"}, {"b1", "bob"}} {
		b.RunVM(vm[0], vm[0], "n1", fmt.Sprint("192.0.2.", i+1))
		b.Apply(fsm.DeclareVM{ID: vm[0], Owner: vm[1]})
		history = append(history, tenancy.Change{VM: vm[0], At: b.now.Add(-time.Hour), Index: 1, Owner: vm[1]})
	}
	b.Apply(fsmtest.PutObject(tenancy.Object, "1", history, 0))
	b.turnOn(false)
	return b
}

func (b *bed) turnOn(unpaid bool) {
	b.Apply(shared.CustomerMails.Put(settingsID, shared.CustomerMail{From: "support@example.net", Name: "Example", Unpaid: unpaid}, nil))
}

func (b *bed) as(actor string, op fsm.Op) fsm.Result {
	b.t.Helper()
	res, err := b.Propose(b.t.Context(), fsm.Command{Actor: actor, Op: op})
	if err != nil || res.Err != nil {
		b.t.Fatal(err, res.Err)
	}
	return res
}

func (b *bed) block(op fsm.AddBlock) string {
	b.t.Helper()
	if op.Target == (fsm.Target{}) {
		op.Target.VM = "a1"
	}
	actor := "user:ann"
	if op.Incident != "" {
		actor, op.Reason = "policy:spam", fsm.ReasonAbuse
	}
	return b.as(actor, op).Block.ID
}

func (b *bed) lift(id string) {
	block, _ := b.View().Block(id)
	b.as(block.Actor, fsm.LiftBlock{ID: id})
}

func (b *bed) report(id, kind, confirmedBy string) {
	i := incident.Incident{VM: "a1", Owner: "alice", Kind: kind, Began: b.now.Add(-time.Minute)}
	i.Case = &incident.Case{ConfirmedBy: confirmedBy}
	b.Apply(shared.Incidents.Put(id, i, nil))
}

// round lets time pass, and the leader plan once.
func (b *bed) round(d time.Duration) Plan {
	b.now = b.now.Add(d)
	b.Later(d)
	plan := b.planner.Plan(b.View(), b.now)
	for _, op := range plan.Ops {
		b.Apply(op)
	}
	b.mails = append(b.mails, plan.Mails...)
	return plan
}

// wait lets time pass, and then a new leader plan until nothing is left. It describes the new mails.
func (b *bed) wait(d time.Duration) string {
	var out []string
	b.planner = Planner{}
	for more := true; more; d = collectTime {
		plan := b.round(d)
		for _, m := range plan.Mails {
			out = append(out, m.Account+" "+m.Facts.Type)
		}
		more = plan.More || len(plan.Ops) > 0
	}
	return strings.Join(out, ", ")
}

func (b *bed) want(after time.Duration, mails string) {
	b.t.Helper()
	if got := b.wait(after); got != mails {
		b.t.Fatalf("the mails are %q, want %q", got, mails)
	}
}

func (b *bed) lastText() string { return Compose(b.View(), b.mails[len(b.mails)-1], "").Text }

func closeSMTP(kind string) fsm.AddBlock {
	return fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}},
		Incident: kind}
}

func TestTheLifeOfABlock(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "secret-reason", Note: "secret", PublicNote: "Call {name}."})
	b.want(0, "alice started")
	if text := b.lastText(); strings.Contains(text, "secret") || !strings.Contains(text, "Call {name}.") || !strings.Contains(text, "- a2") {
		t.Error(text)
	}
	b.as("user:ann", fsm.PatchBlock{ID: id, EndsAt: new(b.now.Add(72 * time.Hour))})
	b.want(0, "alice changed")
	b.as("user:ann", fsm.Unblock{ID: id, Duration: time.Hour})
	b.want(0, "alice paused")
	b.lift(id)
	b.want(0, "alice canceled")
	b.block(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, StartsAt: b.now.Add(72 * time.Hour)})
	b.want(keepRecord, "bob planned")
	if n := kindRecord.Count(b.View()); n != 1 {
		t.Errorf("%d records are left, want only bob's", n)
	}
}

func TestOnlyChangesWithAMailAreCollectedFirst(t *testing.T) {
	b := newBed(t)
	b.want(0, "")
	b.block(fsm.AddBlock{Target: fsm.Target{VM: "a1"}})
	b.block(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, MailCustomer: "no"})
	plan := b.planner.Plan(b.View(), b.now)
	if len(plan.Ops) != 1 || len(plan.Mails) != 0 || !plan.More {
		t.Errorf("at once, the plan is %+v, want only the record of bob's block, and another round", plan)
	}
	if plan = b.planner.Plan(b.View(), b.now.Add(collectTime)); len(plan.Mails) != 1 {
		t.Errorf("after %s, the plan is %+v, want alice's mail", collectTime, plan)
	}
}

func TestALogEntryHasTheMailsOfALimitedNumberOfAccounts(t *testing.T) {
	b := newBed(t)
	b.want(0, "")
	for i := range maxUpdates + 1 {
		id := fmt.Sprint("c", i)
		b.Apply(shared.Incidents.Put(id, incident.Incident{Owner: id, Kind: incident.QuotaNear, Began: b.now}, nil))
	}
	for round, want := range []int{0, maxUpdates, 1} {
		plan := b.planner.Plan(b.View(), b.now.Add(time.Duration(round)*collectTime))
		if len(plan.Mails) != want {
			t.Fatalf("round %d has %d mails, want %d", round, len(plan.Mails), want)
		}
		for _, op := range plan.Ops {
			b.Apply(op)
		}
	}
}

func TestWhatIsNotMailed(t *testing.T) {
	onAll := closeSMTP("")
	onAll.Target.AllVMs, onAll.Force = true, true
	b := newBed(t)
	for _, op := range []fsm.AddBlock{{Reason: "unpaid"}, {Reason: "legal"}, {MailCustomer: "no"}, {Incident: childAbuse}, onAll} {
		id := b.block(op)
		b.want(0, "")
		b.lift(id)
		b.want(0, "")
		b.want(longestWait, "")
	}
	b.block(fsm.AddBlock{Reason: "legal", MailCustomer: "yes"})
	b.want(0, "alice started")

	b.report("c1", childAbuse, "user:ann")
	id := b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "abuse", MailCustomer: "yes"})
	b.want(0, "")
	b.Apply(shared.Incidents.Delete("c1", 0))
	b.want(0, "")
	b.lift(id)
	b.want(0, "")
}

func TestOnlyAGateOfStaffIsMailed(t *testing.T) {
	b := newBed(t)
	gate := fsm.AddBlock{Target: fsm.Target{VM: "a1"}, Terms: fsm.Terms{Kind: fsm.Gate}, Reason: fsm.ReasonAttack, Duration: time.Hour}
	id := b.as("policy:attacks", gate).Block.ID
	b.want(0, "")
	b.lift(id)
	b.want(longestWait, "")
	b.block(gate)
	b.want(0, "alice started")
}

func TestSettingsAndRestoresCauseNoMails(t *testing.T) {
	b := newBed(t)
	b.Apply(shared.CustomerMails.Delete(settingsID, 0))
	b.Apply(shared.Apps.Put("dead", shared.App{Account: "carol"}, nil))
	old := b.block(fsm.AddBlock{})
	b.block(fsm.AddBlock{Reason: "unpaid"})
	for _, unpaid := range []bool{false, true} {
		b.turnOn(unpaid)
		b.Apply(shared.AppOutages.Put("dead", shared.AppOutage{Account: "carol", Since: b.now}, nil))
		b.want(0, "")
	}
	b.block(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, Reason: "unpaid"})
	b.turnOn(true) // a change of the settings loses no mail
	b.want(0, "bob started")
	b.turnOn(false)
	b.want(0, "")

	b.Apply(fsm.BeginEpoch{Fleet: apitest.FleetID, Epoch: 2, How: fsm.EpochRestored, Node: "n1"})
	b.lift(old)
	b.block(fsm.AddBlock{Reason: "abuse", Original: "b77"})
	b.Apply(shared.Incidents.Put("q1", incident.Incident{Owner: "bob", Kind: incident.QuotaNear, Began: b.now.Add(time.Minute)}, nil))
	b.want(time.Minute, "")
	b.block(fsm.AddBlock{Reason: "maintenance"})
	b.want(0, "alice started")
	b.want(2*restoreQuiet, "")
}

func TestAConfidentialCaseStopsMailsThatAreUnderWay(t *testing.T) {
	b := newBed(t)
	other, automatic := b.block(fsm.AddBlock{Target: fsm.Target{VM: "a2"}}), b.useUp(closeSMTP("mail"))
	b.lift(automatic)
	b.want(5*time.Minute, "")
	b.report("c1", childAbuse, "")
	b.want(longestWait, "")
	withheld := func(mail int, age time.Duration) bool {
		return Withheld(b.View(), b.mails[mail], b.now, b.now.Add(age)) != ""
	}
	if !withheld(0, 0) || withheld(1, 0) || !withheld(1, 72*time.Hour) {
		t.Error("want the mail about a1 withheld at once, and that about a2 when it is old")
	}
	b.lift(other)
	b.want(0, "alice lifted")
}

func TestAWaitingMailIsWithheldOnceAllItsVMsHaveLeftTheAccount(t *testing.T) {
	b := newBed(t)
	b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}})
	b.want(0, "alice started")
	for _, vm := range []string{"a1", "a2"} {
		if why := Withheld(b.View(), b.mails[0], b.now, b.now); why != "" {
			t.Errorf("while alice has %s, the mail is withheld: %s", vm, why)
		}
		b.Apply(fsm.DeclareVM{ID: vm, Owner: "bob"})
	}
	if Withheld(b.View(), b.mails[0], b.now, b.now) == "" {
		t.Error("the mail is sent although alice has none of its VMs")
	}
}

func TestImpliedRestrictionsAreMailed(t *testing.T) {
	b := newBed(t)
	network := fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}
	id := b.block(fsm.AddBlock{Target: network, StartsAt: b.now.Add(72 * time.Hour), Force: true})
	b.want(0, "alice planned, bob planned")
	b.as("user:ann", fsm.PatchBlock{ID: id, StartsAt: new(b.now.Add(96 * time.Hour))})
	b.want(0, "alice rescheduled, bob rescheduled")
	id = b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}})
	b.want(0, "alice started")
	b.as("user:ann", fsm.Unblock{ID: id, Duration: time.Hour, Only: []fsm.Target{{VM: "a1"}}})
	b.want(0, "alice paused")
	b.Apply(fsm.PutObject{Kind: shared.ResponseName, ID: "i1", Data: `{"vm":"b1","kind":"udp_flood","in_force":[{"kind":"upstream"}]}`})
	b.want(0, "bob started")
}

func TestACaseThatStaffMustClosePromisesNoEnd(t *testing.T) {
	b := newBed(t)
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	answer := shared.Response{VM: "a1", State: "acting", Deadline: b.now.Add(time.Minute), Until: b.now.Add(time.Hour).Truncate(time.Second)}
	b.Apply(shared.Responses.Put("c1", answer, nil))
	b.want(0, "alice abuse")
	answer.Blocks = []string{b.block(fsm.AddBlock{Incident: "report_phishing", EndsAt: answer.Until})}
	b.Apply(shared.Responses.Put("c1", answer, nil))
	b.want(0, "alice started")
	if text := b.lastText(); !strings.Contains(text, "until further notice") {
		t.Error(text)
	}
}

func TestCustomersLearnNothingAboutOthers(t *testing.T) {
	b := newBed(t)
	b.block(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}, Reason: "abuse", Force: true})
	b.want(0, "alice started, bob started")
	b.block(fsm.AddBlock{Reason: "abuse", PublicNote: "for alice"})
	b.Apply(fsm.DeclareVM{ID: "a1", Owner: "carol"})
	b.wait(0)
	for _, m := range b.mails {
		if m.Facts.Reason+m.Facts.Note != "" || m.Facts.Type != started {
			t.Errorf("%+v", m)
		}
	}
}

func TestCasesQuotasAndApps(t *testing.T) {
	b := newBed(t)
	b.report("c1", "report_phishing", "")
	b.want(0, "")
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	b.Apply(shared.Incidents.Put("q1", incident.Incident{Owner: "bob", Kind: incident.QuotaNear, Began: b.now}, nil))
	b.want(0, "bob quota_near")
	b.Apply(shared.Apps.Put("blog", shared.App{Account: "carol"}, nil))
	b.Apply(customers.KindFullVolume.Put("blog", customers.FullVolume{Account: "carol", Percent: 90}, nil))
	b.want(0, "carol volume_full")
	b.wait(time.Hour)
	for _, mails := range []string{"carol app_down", ""} {
		b.Apply(shared.AppOutages.Put("blog", shared.AppOutage{Account: "carol", Since: b.now}, nil))
		b.want(time.Hour, mails)
		b.Apply(shared.AppOutages.Delete("blog", 0))
		b.want(time.Hour, "")
	}
	b.block(fsm.AddBlock{Target: fsm.Target{Account: "carol"}})
	b.want(0, "carol started")
}

// In all sequences of four events, no restriction is unknown to the customer, and no mail calls a restricted VM free. In the end, the
// customer knows of exactly the restrictions that apply.
func TestMailsMatchTheTruthInAllShortSequences(t *testing.T) {
	blocks := []fsm.AddBlock{{Reason: "abuse"}, closeSMTP("mail"), {Reason: "unpaid"}}
	for sequence := range 4 * 4 * 4 * 4 {
		b, open, believed := newBed(t), map[int]string{}, 0
		unknown := func(pause time.Duration) int {
			b.mails = nil
			b.wait(pause)
			for _, m := range b.mails {
				believed += map[string]int{started: 1, lifted: -1}[m.Facts.Type]
				if m.Facts.Type == lifted && m.Facts.Others != (len(open) > 0) {
					t.Fatalf("sequence %08b: %+v, while %v apply", sequence, m.Facts, open)
				}
			}
			return min(1, len(open[0])) + min(1, len(open[1])) - believed
		}
		for step := range 4 {
			pause := time.Minute
			switch event := sequence >> (2 * step) & 3; {
			case event == len(blocks):
				pause = time.Hour
			case open[event] == "":
				open[event] = b.block(blocks[event])
			default:
				b.lift(open[event])
				delete(open, event)
			}
			if unknown(pause) > 0 {
				t.Fatalf("sequence %08b: after step %d, the customer has not heard of all of %v", sequence, step, open)
			}
		}
		if unknown(longestWait) != 0 {
			t.Fatalf("sequence %08b: the customer believes in %d restrictions, but %v apply", sequence, believed, open)
		}
	}
}

func TestAMailAsksToReportAFixOnlyIfThePageHasTheButton(t *testing.T) {
	c := newComposer(newBed(t).View(), "alice", "https://status.example.net/c/x")
	c.Texts = language.For(nil, "en")
	cutOff := []effect{{Kind: fsm.Drop, Direction: fsm.Both}}
	for name, row := range map[string]struct {
		facts facts
		want  bool
	}{
		"an abuse incident":           {facts{Type: abuse, Abuse: "report_phishing"}, true},
		"a new block for abuse":       {facts{Type: started, Effects: cutOff, Reason: fsm.ReasonAbuse}, true},
		"a changed block for abuse":   {facts{Type: changed, Effects: cutOff, Reason: fsm.ReasonAbuse}, true},
		"a scheduled block for abuse": {facts{Type: planned, Effects: cutOff, Reason: fsm.ReasonAbuse}, false},
		"a block for a debt":          {facts{Type: started, Effects: cutOff, Reason: fsm.ReasonUnpaid}, false},
	} {
		paragraphs := strings.Join(c.explanation(&row.facts, "shop1"), "\n")
		if got := strings.Contains(paragraphs, "tell us when it is fixed"); got != row.want {
			t.Errorf("%s: the mail asks to report a fix: %t, want %t\n%s", name, got, row.want, paragraphs)
		}
	}
}

func TestEachSampleIsCompleteInEachLanguage(t *testing.T) {
	c, subjects := newComposer(newBed(t).View(), "alice", "https://status.example.net/c/x"), map[string]bool{}
	c.customer, c.payURL = "Ann\r\nBcc: x", "https://pay.example.net"
	for _, tag := range []string{"en", "de", "ru"} {
		c.Texts = language.For(nil, tag)
		for _, m := range samples(time.Now()) {
			mail := c.compose(&m)
			broken := strings.ContainsAny(mail.Subject+mail.Text, "{}\r") || strings.Contains(mail.Text, "0001")
			if broken || mail.Subject == "" || subjects[mail.Subject] || strings.Contains(mail.Text, c.payURL) != (m.Facts.Reason == "unpaid") {
				t.Errorf("%+v", mail)
			}
			subjects[mail.Subject] = true
		}
	}
}
