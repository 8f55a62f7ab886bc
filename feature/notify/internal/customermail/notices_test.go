package customermail

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// remove makes a VM disappear from its node.
func (b *bed) remove(vm string) {
	b.Apply(fsm.ObserveVM{ID: vm, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
}

// blockForQuota blocks a VM as a quota that is used up does.
func (b *bed) blockForQuota(vm string) string {
	return b.as(causes.QuotaActor, fsm.AddBlock{Target: fsm.Target{VM: vm}, Reason: causes.QuotaReason, Duration: 240 * time.Hour}).Block.ID
}

// fillVolume adds an app of carol whose volume is nearly full.
func (b *bed) fillVolume(app string) {
	b.Apply(shared.Apps.Put(app, shared.App{Account: "carol"}, nil))
	b.Apply(customers.KindFullVolume.Put(app, customers.FullVolume{Account: "carol", Percent: 90}, nil))
}

func TestOnlyRestrictionsWithoutAbuseShareAMail(t *testing.T) {
	b := newBed(t)
	onBoth := func(op fsm.AddBlock) fsm.Batch {
		first, second := op, op
		first.Target.VM, second.Target.VM = "a1", "a2"
		return fsm.Batch{Ops: []fsm.Op{first, second}}
	}
	b.as("user:ann", onBoth(fsm.AddBlock{}))
	b.want(0, "alice started")
	b.as("policy:spam", onBoth(closeSMTP("mail")))
	b.want(0, "alice started, alice started")
	b.fillVolume("blog")
	b.fillVolume("shop")
	b.want(0, "carol volume_full, carol volume_full")
}

func TestWhichIncidentsAreMailed(t *testing.T) {
	confirmed := &incident.Case{ConfirmedBy: "user:ann"}
	for name, c := range map[string]struct {
		incident incident.Incident
		deadline bool
		want     string
	}{
		"a confirmed case":         {incident.Incident{VM: "a1", Owner: "alice", Kind: "report_mail", Case: confirmed}, false, "alice abuse"},
		"a case of a forgotten VM": {incident.Incident{VM: "a9", Owner: "alice", Kind: "report_mail", Case: confirmed}, false, ""},
		"a case of a sold VM":      {incident.Incident{VM: "b1", Owner: "alice", Kind: "report_mail", Case: confirmed}, false, ""},
		"abuse with a deadline":    {incident.Incident{VM: "a1", Owner: "alice", Kind: "mail"}, true, "alice abuse"},
		"abuse without a deadline": {incident.Incident{VM: "a1", Owner: "alice", Kind: "mail"}, false, ""},
		"abuse that is over":       {incident.Incident{VM: "a1", Owner: "alice", Kind: "mail", Ended: new(time.Now())}, true, ""},
		"an attack on the VM":      {incident.Incident{VM: "a1", Owner: "alice", Kind: "udp_flood"}, true, ""},
		"a quota without an owner": {incident.Incident{Kind: incident.QuotaNear}, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			b.Apply(shared.Incidents.Put("i1", c.incident, nil))
			if c.deadline {
				b.Apply(shared.Responses.Put("i1", shared.Response{VM: "a1", State: "acting", Deadline: b.now.Add(time.Hour)}, nil))
			}
			b.want(0, c.want)
		})
	}
}

func TestWhichBlockedVMsAreNamed(t *testing.T) {
	a1, alice := fsm.Target{VM: "a1"}, fsm.Target{Account: "alice"}
	remove := func(b *bed) { b.remove("a1") }
	for name, c := range map[string]struct {
		target fsm.Target
		change func(*bed)
		after  time.Duration
		want   string
	}{
		"protected":              {alice, func(b *bed) { b.Apply(fsm.PutProtected{VM: "a1"}) }, 0, "a2"},
		"absent":                 {alice, remove, 0, "a2"},
		"absent, blocked itself": {a1, remove, 0, "a1"},
		"deleted":                {a1, remove, fsm.DefaultForgetVMsAfter + time.Hour, ""},
		"its owner is unconfirmed": {a1, func(b *bed) {
			vm, _ := b.View().VM("a1")
			b.Apply(fsm.ObserveVM{ID: "a1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: &fsm.Reuse{Revision: vm.Revision}})
		}, 0, ""},
	} {
		b := newBed(t)
		b.block(fsm.AddBlock{Target: c.target, StartsAt: b.now.Add(c.after + time.Hour)})
		c.change(b)
		b.wait(c.after)
		var named []string
		for _, m := range b.mails {
			for _, s := range m.Services {
				named = append(named, s.VM)
			}
		}
		if got := strings.Join(named, " "); got != c.want {
			t.Errorf("a1 is %s: the mails name %q, want %q", name, got, c.want)
		}
	}
}

func TestABlockOnSomeAddressesNamesOnlyThese(t *testing.T) {
	for prefix, want := range map[string]string{"192.0.2.9/32": "192.0.2.9", "192.0.2.8/31": "192.0.2.8, 192.0.2.9"} {
		b := newBed(t)
		b.RunVM("c1", "c1", "n1", "192.0.2.8", "192.0.2.9")
		b.Apply(fsm.DeclareVM{ID: "c1", Owner: "carol"})
		b.block(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix(prefix)}, Force: true})
		b.want(0, "carol started")
		if m := b.mails[0]; m.Services[0].Address != want || m.Facts.Partial != (want == "192.0.2.9") {
			t.Errorf("a block on %s gives %+v, want the addresses %s", prefix, m, want)
		}
	}
}

func TestAnAppIsRestrictedOnlyIfVisitorsAreCutOff(t *testing.T) {
	b := newBed(t)
	b.Apply(shared.Apps.Put("blog", shared.App{Account: "carol"}, nil))
	ports := closeSMTP("")
	ports.Target.Account, ports.Direction = "carol", fsm.In
	b.block(ports)
	b.block(fsm.AddBlock{Target: ports.Target, Terms: fsm.Terms{Direction: fsm.Out}})
	b.want(0, "")
	b.block(fsm.AddBlock{Target: ports.Target, Terms: fsm.Terms{Direction: fsm.In}})
	b.want(0, "carol started")
}

func TestAnAppsNameThatChangesHandsCausesNoMail(t *testing.T) {
	b := newBed(t)
	b.fillVolume("blog")
	b.block(fsm.AddBlock{Target: fsm.Target{Account: "carol"}})
	b.wait(time.Hour)
	b.Apply(shared.AppOutages.Put("blog", shared.AppOutage{Account: "carol", Since: b.now}, nil))
	b.Apply(shared.Apps.Put("blog", shared.App{Account: "dave"}, nil))
	b.want(0, "")
}

func TestOfACopiedBlockOnlyTheEndIsMailed(t *testing.T) {
	for _, op := range []fsm.AddBlock{{Original: "b77"}, {Note: "carried over from a9"}} {
		b := newBed(t)
		id := b.block(op)
		b.want(0, "")
		b.lift(id)
		b.want(0, "alice lifted")
	}
}

func TestAnExceptionIsAPauseOnlyIfTheBlockReturns(t *testing.T) {
	for name, c := range map[string]struct {
		block, exception time.Duration
		want             string
	}{
		"the block outlasts it": {48 * time.Hour, time.Hour, "alice paused"},
		"it outlasts the block": {time.Hour, 48 * time.Hour, "alice lifted"},
		"it has no end":         {48 * time.Hour, 0, "alice lifted"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			id := b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Duration: c.block})
			b.want(0, "alice started")
			b.as("user:ann", fsm.Unblock{ID: id, Duration: c.exception, Only: []fsm.Target{{VM: "a1"}}})
			b.want(0, c.want)
		})
	}
}

func TestAnExceptionWithAnEndDoesNotCancelAPlannedBlock(t *testing.T) {
	for exception, mails := range map[time.Duration]string{time.Hour: "", 168 * time.Hour: "alice rescheduled"} {
		b := newBed(t)
		id := b.block(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, StartsAt: b.now.Add(72 * time.Hour)})
		b.want(0, "alice planned")
		b.as("user:ann", fsm.Unblock{ID: id, Duration: exception, Only: []fsm.Target{{VM: "a1"}}})
		b.want(0, mails)
		if exception > 72*time.Hour {
			b.fire(id)
			b.want(0, "alice started") // only a2
		}
	}
}

func TestAVMThatIsLeftOutOfABlockedNetworkIsNotRestricted(t *testing.T) {
	b := newBed(t)
	id := b.block(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}, Duration: 48 * time.Hour, Force: true})
	b.want(0, "alice started, bob started")
	b.as("user:ann", fsm.Unblock{ID: id, Only: []fsm.Target{{VM: "b1"}}})
	b.want(0, "bob lifted")
}

func TestStepsThatOnlyFilterOrMoveAreNotMailed(t *testing.T) {
	b := newBed(t)
	steps := `[{"kind":"upstream","parameter":"udp/53"},{"kind":"move"}]`
	b.Apply(fsm.PutObject{Kind: shared.ResponseName, ID: "i1", Data: `{"vm":"b1","kind":"udp_flood","in_force":` + steps + `}`})
	b.want(0, "")
}

func TestEachCauseOfAutomaticBlocksHasItsOwnMail(t *testing.T) {
	b := newBed(t)
	for _, kind := range []string{"udp_flood", "mail", "scan"} {
		b.block(fsm.AddBlock{Incident: kind})
		b.want(0, "alice started")
	}
	b.blockForQuota("a1")
	b.want(0, "alice started")
}

func TestOfTwoEqualBlocksTheLaterEndIsMailed(t *testing.T) {
	for _, c := range []struct{ first, second, want time.Duration }{ // 0 is no end
		{time.Hour, 48 * time.Hour, 48 * time.Hour},
		{48 * time.Hour, time.Hour, 48 * time.Hour},
		{0, time.Hour, 0},
		{time.Hour, 0, 0},
	} {
		b := newBed(t)
		b.block(fsm.AddBlock{Duration: c.first})
		b.block(fsm.AddBlock{Duration: c.second})
		b.want(0, "alice started")
		ends, got := b.mails[0].Facts.Ends, time.Duration(0)
		if !ends.IsZero() {
			got = ends.Sub(b.now).Round(time.Hour)
		}
		if got != c.want {
			t.Errorf("blocks for %s and %s are said to last %s, want %s", c.first, c.second, got, c.want)
		}
	}
}

func TestAMailSaysWhatWasMeasuredAndWhoHasDecided(t *testing.T) {
	for name, c := range map[string]struct {
		owner, acceptedBy string
		amount            float64
	}{
		"automatic":                  {"alice", "", 500},
		"accepted by staff":          {"alice", "user:ann", 500},
		"the case of a former owner": {"carol", "", 0},
	} {
		b := newBed(t)
		i := incident.Incident{VM: "a1", Owner: c.owner, Kind: "report_mail", Peak: 500, Case: &incident.Case{Check: incident.Confirmed}}
		b.Apply(shared.Incidents.Put("c1", i, nil))
		b.Apply(shared.Responses.Put("c1", shared.Response{VM: "a1", By: c.acceptedBy, Blocks: []string{b.block(closeSMTP(i.Kind))}}, nil))
		b.want(0, "alice started")
		if f := b.mails[0].Facts; f.Amount != c.amount || f.Approved != (c.acceptedBy != "") || f.Ongoing {
			t.Errorf("%s: %+v, want the amount %.0f", name, f, c.amount)
		}
	}
}

func TestStaffsBlockOnAnAddressHasItsReason(t *testing.T) {
	b := newBed(t)
	b.block(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.1/32")}, Reason: fsm.ReasonAbuse})
	b.want(0, "alice started")
	if f := b.mails[0].Facts; f.Reason != fsm.ReasonAbuse || f.Automatic || f.Approved {
		t.Errorf("got %+v, want the reason, and nothing about a policy", f)
	}
}
