package successor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestBlocksForBillsAndQuotasAreNotForAbuse(t *testing.T) {
	for reason, want := range map[string]bool{fsm.ReasonAbuse: true, fsm.ReasonUnpaid: false, causes.QuotaReason: false} {
		state := fsmtest.New(t)
		vm := state.Apply(fsm.DeclareVM{ID: "web"}).VM
		state.Apply(fsm.AddBlock{Target: fsm.Target{VM: vm.ID}, Reason: reason, Note: causes.QuotaNote, Duration: time.Hour})
		if got := hasAbuseBlock(state.View(), vm); got != want {
			t.Errorf("a block for %q counts as one for abuse: %t", reason, got)
		}
	}
}

func TestAServiceThatPassesToAPreparedVM(t *testing.T) {
	mail := fsm.Cause{On: fsm.Target{AllVMs: true}, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}
	grant := func(b *bed) { b.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "old"}, From: mail}) }
	otherService := func(state string) func(*bed) {
		return func(b *bed) { b.bind(syncstate.Service{ID: "2", State: state, VM: "old"}) }
	}
	antiSpoofing := func(mode fsm.AntiSpoofing) func(*bed) {
		return func(b *bed) { b.Apply(fsm.DeclareVM{ID: "old", SourceGuard: mode}) }
	}
	abuse := func(b *bed) {
		b.block("user:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}, Reason: fsm.ReasonAbuse})
	}
	keepOut := func(b *bed) { b.keepVisitorFrom("old") }
	thresholds := func(b *bed) { b.Apply(shared.ThresholdSets.Put("vm:old", shared.Thresholds{"spam": 9}, nil)) }
	openCase := func(b *bed) {
		c := incident.Incident{VM: "old", Kind: "report_phishing", Began: time.Now(), Case: &incident.Case{ConfirmedBy: "user:staff"}}
		b.Apply(shared.Incidents.Put(incident.CaseID(c.Began, c.VM, c.Kind), c, nil))
	}
	for name, c := range map[string]struct {
		before []func(*bed)
		want   string // a part of the problem
	}{
		"an exemption":                    {[]func(*bed){grant}, "exemptions"},
		"an exemption and an ended order": {[]func(*bed){grant, otherService(syncstate.Ended)}, "exemptions"},
		"an exemption of a paying VM":     {[]func(*bed){grant, otherService(syncstate.Active)}, ""},
		"a block of a paying VM":          {[]func(*bed){abuse, otherService(syncstate.Active)}, "is not blocked"},
		"a filter":                        {[]func(*bed){keepOut}, "filters"},
		"thresholds":                      {[]func(*bed){thresholds}, "ceilings"},
		"a case":                          {[]func(*bed){openCase}, "abuse cases"},
		"relaxed anti-spoofing":           {[]func(*bed){antiSpoofing(fsm.SourceOff)}, "anti-spoofing"},
		"no permission":                   {[]func(*bed){antiSpoofing(fsm.SourceOn)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(b *bed) {
				b.see("old", "web", 1, "192.0.2.1")
				b.see("new", "web2", 2, "192.0.2.2")
				for _, prepare := range c.before {
					prepare(b)
				}
				time.Sleep(2 * time.Hour) // virtual
				old, _ := b.View().VM("old")
				b.bind(syncstate.Service{ID: "1", State: syncstate.Active, VM: "new", PreviousVM: "old", PreviousLife: old.Life})
				b.remove("old")
				for _, pause := range []time.Duration{ownerPatience + time.Minute, lapseAfter - ownerPatience} { // the question never lapses
					time.Sleep(pause) // virtual
					if got := b.problem(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
						b.t.Fatalf("after %s, the problem is %q", pause, got)
					}
				}
				heir, _ := b.View().VM("new")
				reinstalled := &fsm.Reuse{Revision: heir.Revision, InUse: true}
				b.Apply(fsm.ObserveVM{ID: "new", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: reinstalled})
				b.Apply(fsm.ConfirmVM{ID: "new"})
				synctest.Wait()
				if shared.SuccessionOf(b.View(), "old").State == stateFollowed {
					b.t.Fatal("a reinstallation of the prepared VM has answered the question")
				}
				if c.want == "exemptions" {
					b.call("POST", "/v1/successors/new/accept", "", 200)
					if len(b.View().MovableExemptions("new")) != 1 || b.problem() != "" {
						b.t.Errorf("the exemption has not followed: %q", b.problem())
					}
				}
			})
		})
	}
}

// bind stores a service as billing's report does.
func (b *bed) bind(s syncstate.Service) {
	vm, _ := b.View().VM(s.VM)
	s.Name, s.Life = vm.ID, vm.Life
	b.Apply(syncstate.Read(b.View(), "token:shop", fsm.ReasonUnpaid).PutService(s))
	synctest.Wait()
}

func TestADeclineHoldsOnlyForTheVMThatItNames(t *testing.T) {
	for _, c := range []struct {
		earlier former
		follows bool
	}{
		{former{State: stateDeclined, VM: "new"}, false},
		{former{State: stateDeclined, VM: "other"}, true},
		{former{State: stateAsked, VM: "new"}, true},
	} {
		run(t, func(b *bed) {
			b.end() // the test plans by itself
			b.end = func() {}
			b.see("old", "web", 1, "192.0.2.1")
			old, _ := b.View().VM("old")
			time.Sleep(time.Minute) // virtual
			b.remove("old")
			b.see("new", "web2", 2, "192.0.2.2")
			b.bind(syncstate.Service{ID: "1", State: syncstate.Active, VM: "new", PreviousVM: "old", PreviousLife: old.Life})
			gone, _ := b.View().VM("old")
			p := &planner{belongings: &belongings{view: b.View()}, now: time.Now(), arrived: map[string]time.Time{"new": time.Now()}}
			if next, _ := p.passedOn(gone, c.earlier); (next.State == stateFollows) != c.follows {
				t.Errorf("after %+v, the record is %+v", c.earlier, next)
			}
		})
	}
}
