package customermail

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// planWindow plans an hour of maintenance.
func (b *bed) planWindow(in time.Duration) string {
	return b.block(fsm.AddBlock{Reason: fsm.ReasonMaintenance, StartsAt: b.now.Add(in), EndsAt: b.now.Add(in + time.Hour)})
}

// fire starts or ends a block as the scheduler does.
func (b *bed) fire(id string) {
	block, _ := b.View().Block(id)
	b.Apply(fsm.FireBlock{ID: id, Revision: block.Revision, At: block.Due()})
}

func TestEachMaintenanceWindowHasItsOwnMails(t *testing.T) {
	b := newBed(t)
	b.planWindow(240 * time.Hour)
	b.want(0, "alice planned")
	early := b.planWindow(48 * time.Hour)
	b.want(0, "alice planned")
	b.planWindow(480 * time.Hour)
	b.want(0, "alice planned")
	b.fire(early)
	b.want(48*time.Hour, "alice started")
	b.fire(early)
	b.want(0, "alice lifted")
}

func TestAWindowThatPassedUnseenIsNotCalledCanceled(t *testing.T) {
	b := newBed(t)
	id := b.planWindow(2 * time.Hour)
	b.want(0, "alice planned")
	b.fire(id)
	b.fire(id)
	b.want(4*time.Hour, "alice lifted")
}

func TestABlockOfUnknownReasonFromAKernelIsNeverMailed(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{Note: "carried over from a kernel that blocked it when the fleet was restored"})
	b.want(0, "")
	b.as("user:ann", fsm.PatchBlock{ID: id, EndsAt: new(b.now.Add(72 * time.Hour))})
	b.want(0, "")
	b.lift(id)
	b.want(0, "")
}

func TestACaseIsMailedOnceWhetherItsVMIsReinstalledBeforeOrAfter(t *testing.T) {
	for _, confirmedFirst := range []bool{false, true} {
		b := newBed(t)
		i := incident.Incident{VM: "a1", Owner: "alice", Kind: "report_phishing", Began: b.now, Case: &incident.Case{}}
		put := func(mails string) {
			b.Apply(shared.Incidents.Put("c1", i, nil))
			b.want(time.Hour, mails)
		}
		if confirmedFirst {
			i.Case.ConfirmedBy = "user:ann"
			put("alice abuse")
		}
		i.VM, i.Case.MovedAt = "a2", b.now
		put("")
		if !confirmedFirst {
			i.Case.ConfirmedBy = "user:ann"
			put("alice abuse")
		}
		b.Apply(shared.Responses.Put("c1", shared.Response{VM: "a2", State: "acting", Deadline: b.now.Add(24 * time.Hour)}, nil))
		b.want(0, "alice abuse")
	}
}

func TestANewEndOfAPolicysBlockIsMailedOnlyIfAPersonSetIt(t *testing.T) {
	b := newBed(t)
	op := closeSMTP("mail")
	op.EndsAt = b.now.Add(time.Hour).Truncate(time.Second)
	id := b.block(op)
	answer := shared.Response{VM: "a1", State: "acting", Until: op.EndsAt, Blocks: []string{id}}
	b.Apply(shared.Responses.Put("i1", answer, nil))
	b.want(0, "alice started")
	answer.Until = answer.Until.Add(time.Hour)
	b.as("policy:spam", fsm.PatchBlock{ID: id, EndsAt: &answer.Until})
	b.Apply(shared.Responses.Put("i1", answer, nil))
	b.want(0, "")
	b.as("user:ann", fsm.PatchBlock{ID: id, EndsAt: new(b.now.Add(720 * time.Hour))})
	b.want(0, "alice changed")

	op.Target.VM = "b1"
	id = b.block(op)
	b.want(0, "bob started")
	b.as("user:ann", fsm.PatchBlock{ID: id, EndsAt: new(time.Time)})
	b.want(0, "bob changed")
}

func TestTheEndOfAnAbsentVMsBlockIsMailedWhenItReturns(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{})
	b.want(0, "alice started")
	b.remove("a1")
	b.lift(id)
	b.want(time.Minute, "")
	b.RunVM("a1", "a1", "n1", "192.0.2.1")
	b.want(0, "alice lifted")
}

func TestTheNextPlannedBlockIsNotCalledAPause(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{})
	b.want(0, "alice started")
	b.block(fsm.AddBlock{StartsAt: b.now.Add(72 * time.Hour)})
	b.want(0, "")
	b.lift(id)
	b.want(0, "alice planned")
}

func TestAnOpenCaseIsMailedAgainOnlyForItsFirstDeadline(t *testing.T) {
	b := newBed(t)
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	for _, mails := range []string{"alice abuse", ""} {
		b.Apply(shared.Responses.Put("c1", shared.Response{VM: "a1", State: "acting", Deadline: b.now.Add(24 * time.Hour)}, nil))
		b.want(time.Hour, mails)
	}

	b = newBed(t)
	b.report("c1", "report_phishing", "user:ann")
	b.block(fsm.AddBlock{Incident: "report_phishing"})
	b.want(0, "alice started")
	b.Apply(shared.Responses.Put("c1", shared.Response{VM: "a1", State: "acting", Deadline: b.now.Add(24 * time.Hour)}, nil))
	b.want(0, "") // the VM is restricted already
}

func TestTheHourAfterARestoreIsQuietOnlyForWhatMayBeKnown(t *testing.T) {
	b := newBed(t)
	old := b.block(fsm.AddBlock{Target: fsm.Target{VM: "b1"}})
	b.want(0, "bob started")
	b.Apply(fsm.BeginEpoch{Fleet: apitest.FleetID, Epoch: 2, How: fsm.EpochRestored, Node: "n1"})
	b.want(5*time.Minute, "")
	copied := b.block(fsm.AddBlock{Original: "b77"})
	b.blockForQuota("a2")
	b.fillVolume("blog")
	b.want(0, "")
	b.as("user:ann", fsm.PatchBlock{ID: copied, EndsAt: new(b.now.Add(72 * time.Hour))})
	b.want(0, "")
	b.lift(copied)
	b.want(0, "")
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	b.want(restoreQuiet, "")
	b.lift(old)
	b.want(0, "bob lifted")
}

func TestAWaitingMailOutlastsAReinstallation(t *testing.T) {
	b := newBed(t)
	b.block(fsm.AddBlock{})
	b.want(0, "alice started")
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	b.remove("a1")
	b.Apply(shared.Successions.Put("a1", shared.Succession{State: shared.Followed, VM: "a2"}, nil))
	for _, m := range b.mails {
		if why := Withheld(b.View(), m, b.now, b.now.Add(24*time.Hour)); why != "" {
			t.Errorf("the mail %s is withheld: %s", m.Facts.Type, why)
		}
	}
}

func TestACaseIsNotMailedAgainAfterItsOwnerWasUnconfirmed(t *testing.T) {
	b := newBed(t)
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	vm, _ := b.View().VM("a1")
	b.Apply(fsm.ObserveVM{ID: "a1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: &fsm.Reuse{Revision: vm.Revision}})
	if vm, _ = b.View().VM("a1"); vm.ConfirmedOwner() != "" {
		t.Fatal("the owner is still confirmed")
	}
	b.want(time.Minute, "")
	b.Apply(fsm.DeclareVM{ID: "a1", Owner: "alice"})
	b.want(time.Minute, "")
}

func TestAPolicyMovesTheEndOfItsBlockWithoutAMail(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{Incident: "mail", Duration: time.Hour})
	b.want(0, "alice started")
	end := b.now.Add(2 * time.Hour).Truncate(time.Second)
	b.as("policy:spam", fsm.PatchBlock{ID: id, EndsAt: &end})
	b.want(0, "")
	b.Apply(shared.Responses.Put("i1", shared.Response{VM: "a1", Until: end, Blocks: []string{id}}, nil))
	b.want(0, "")
}

func TestABlockThatReplacesAMutedOneIsMailed(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{MailCustomer: "no"})
	b.want(0, "")
	b.lift(id)
	b.block(fsm.AddBlock{})
	b.want(0, "alice started")
}

func TestOnlyAMutedPlanLetsTheEndOfTheKnownBlockBeMailed(t *testing.T) {
	for start, mails := range map[time.Duration]string{0: "", 72 * time.Hour: "alice lifted"} {
		b := newBed(t)
		id := b.block(fsm.AddBlock{})
		b.want(0, "alice started")
		b.lift(id)
		b.block(fsm.AddBlock{MailCustomer: "no", StartsAt: b.now.Add(start - time.Minute)})
		b.want(0, mails)
		b.want(longestWait, "")
	}
}

func TestAnEndIsStillMailedAfterADayWithoutARound(t *testing.T) {
	b := newBed(t)
	b.lift(b.useUp(closeSMTP("mail")))
	b.want(0, "")
	b.want(keepRecord, "alice lifted")
}

func TestADeletedVMLeavesNoRecordAndNoMail(t *testing.T) {
	for _, forgotten := range []bool{false, true} {
		b := newBed(t)
		id := b.block(fsm.AddBlock{})
		b.want(0, "alice started")
		b.remove("a1")
		b.lift(id)
		if forgotten {
			b.Apply(fsm.ForgetVM{ID: "a1"})
		}
		b.want(fsm.DefaultForgetVMsAfter+time.Hour, "")
		if n := kindRecord.Count(b.View()); n != 0 || Withheld(b.View(), b.mails[0], b.now, b.now) == "" {
			t.Errorf("forgotten is %t: %d records are left, or the waiting mail is not withheld", forgotten, n)
		}
	}
}

func TestTheMailAboutAnEndSaysWhetherAnotherRestrictionApplies(t *testing.T) {
	onAll := func(port uint16) fsm.AddBlock {
		op := closeSMTP("")
		op.Target.AllVMs, op.Force, op.Ports[0].First, op.Ports[0].Last = true, true, port, port
		return op
	}
	abuse, later := fsm.AddBlock{Reason: fsm.ReasonAbuse}, fsm.AddBlock{StartsAt: time.Now().Add(72 * time.Hour)}
	legal, slow := fsm.AddBlock{Reason: fsm.ReasonLegal}, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}}}
	secretlySlow := slow
	secretlySlow.MailCustomer = "no"
	for name, c := range map[string]struct {
		ending, other fsm.AddBlock
		pause         time.Duration
		mail          string
		want          bool
	}{
		"lifted":                         {fsm.AddBlock{}, abuse, 0, lifted, true},
		"paused":                         {fsm.AddBlock{}, abuse, time.Hour, paused, true},
		"canceled":                       {later, abuse, 0, canceled, true},
		"its port is closed for all":     {closeSMTP(""), onAll(25), 0, lifted, true},
		"another port is closed for all": {closeSMTP(""), onAll(445), 0, lifted, false},
		"it was not about ports":         {fsm.AddBlock{}, onAll(25), 0, lifted, false},
		"a limit":                        {closeSMTP(""), slow, 0, lifted, true},
		"a secret limit":                 {closeSMTP(""), secretlySlow, 0, lifted, false},
		"a secret block keeps it closed": {closeSMTP(""), legal, 0, lifted, true},
		"canceled during a secret block": {later, legal, 0, canceled, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			id := b.block(c.ending)
			b.block(c.other)
			b.wait(0)
			b.as("user:ann", fsm.Unblock{ID: id, Duration: c.pause})
			b.want(0, "alice "+c.mail)
			f := b.mails[len(b.mails)-1].Facts
			if f.Others != c.want {
				t.Errorf("others apply: %t, want %t", f.Others, c.want)
			}
			if c.mail != paused && len(f.Effects) > 0 {
				t.Errorf("the mail describes the restriction that is over: %+v", f)
			}
		})
	}
}
