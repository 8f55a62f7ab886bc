package response

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const reported = `{"on":["report_guessing"],"mode":"act","lasts":"24h","trial":true,"steps":[{"kind":"abused","after":"2h"}]}`

// report writes the case c1 about vm-1.
func (f *fleet) report(c incident.Case) {
	f.Apply(fsmtest.PutObject(incident.Object, "c1", incident.Incident{VM: "vm-1", Owner: "alice", Kind: "report_guessing", Case: &c}, 0))
	synctest.Wait()
}

func (f *fleet) fixed(id string) {
	time.Sleep(time.Second)
	f.Apply(fsmtest.PutObject(customers.KindFixed.Name(), id, customers.Fixed{Incident: id, At: time.Now()}, 0))
	time.Sleep(time.Second)
}

func leading(t *testing.T, policy string, test func(t *testing.T, f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("p", policy)
		_, stop := f.lead()
		defer stop()
		test(t, f)
	})
}

func TestAReportAloneNeverBlocks(t *testing.T) {
	leading(t, reported, func(t *testing.T, f *fleet) {
		for _, check := range []incident.Check{incident.NotSeen, incident.NotMeasurable} {
			f.report(incident.Case{Check: check})
			time.Sleep(3 * time.Hour)
			want(t, string(check), f.state("c1")+f.blocks("vm-1"), "")
		}
		f.report(incident.Case{Check: incident.NotMeasurable, ConfirmedBy: "user:ann"})
		if a := responses(f.View())["c1"]; time.Until(a.Deadline) != 2*time.Hour {
			t.Errorf("want a deadline: %+v", a)
		}
		want(t, "before the deadline", f.blocks("vm-1"), "")
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		want(t, "after the deadline", f.blocks("vm-1"), "ports active 1320m")
		if f.fixed("c1"); strings.Contains(f.blocks("vm-1"), "active") {
			t.Errorf("on trial, the blocks are %s", f.blocks("vm-1"))
		}
		f.report(incident.Case{Check: incident.NotMeasurable, ConfirmedBy: "user:ann", Returned: time.Now()})
		if !strings.Contains(f.blocks("vm-1"), "active") {
			t.Errorf("after a new report, the blocks are %s", f.blocks("vm-1"))
		}
	})
}

// 0.10.0 offered no trial in a case that only staff had confirmed.
func TestAClickFromBeforeTheOfferStartsNoTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("p", reported)
		_, stop := f.lead()
		f.report(incident.Case{Check: incident.NotMeasurable, ConfirmedBy: "user:ann"})
		time.Sleep(3 * time.Hour)
		stop()
		old := responses(f.View())["c1"]
		old.TrialFrom = time.Time{}
		f.Apply(fsmtest.PutObject(kindResponse.Name(), "c1", old, 0))
		f.fixed("c1")
		_, stop = f.lead()
		defer stop()
		time.Sleep(time.Minute)
		if !strings.Contains(f.blocks("vm-1"), "active") {
			t.Errorf("after the upgrade, the blocks are %s", f.blocks("vm-1"))
		}
		if f.fixed("c1"); strings.Contains(f.blocks("vm-1"), "active") {
			t.Errorf("after a new click, the blocks are %s", f.blocks("vm-1"))
		}
	})
}

func TestAPolicyForAllKindsLeavesReportsOut(t *testing.T) {
	leading(t, `{"mode":"act","steps":[{"kind":"drop"}]}`, func(t *testing.T, f *fleet) {
		f.report(incident.Case{Check: incident.Confirmed})
		want(t, "a confirmed case", f.state("c1"), "")
		if f.call("root", http.MethodPut, "/v1/policies/q", `{"on":["mail"],"mode":"act","steps":[{"kind":"drop","after":"1h"}]}`, nil) < 400 {
			t.Error("a policy about measured abuse may wait with its first step")
		}
	})
}

func TestTheDeadlineDoesNotHitTheBuyer(t *testing.T) {
	leading(t, reported, func(t *testing.T, f *fleet) {
		f.report(incident.Case{Check: incident.Confirmed})
		f.ApplyAsStaff(fsm.DeclareVM{ID: "vm-1", Owner: "buyer"})
		time.Sleep(3 * time.Hour)
		want(t, "after the deadline", f.blocks("vm-1"), "")
	})
}

func TestASaleLiftsTheBlocksOfACase(t *testing.T) {
	leading(t, reported, func(t *testing.T, f *fleet) {
		f.report(incident.Case{Check: incident.Confirmed})
		time.Sleep(2 * time.Hour)
		want(t, "after the deadline", f.blocks("vm-1"), "ports active 1320m")
		f.ApplyAsStaff(fsm.DeclareVM{ID: "vm-1", Owner: "buyer"})
		f.incident("c1", "vm-1", "report_guessing", true)
		want(t, "after the sale", f.blocks("vm-1"), "ports lifted 1320m")
	})
}

func TestAWrongOwnerFromThePlatformLiftsNoBlockOfACase(t *testing.T) {
	leading(t, reported, func(t *testing.T, f *fleet) {
		f.report(incident.Case{Check: incident.Confirmed})
		f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "typo"})
		time.Sleep(2 * time.Hour)
		want(t, "after the deadline", f.blocks("vm-1"), "ports active 1320m")
	})
}

func TestTheBlockReturnsWithTheAbuse(t *testing.T) {
	leading(t, reported, func(t *testing.T, f *fleet) {
		f.report(incident.Case{Check: incident.Confirmed})
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		var others []string
		for _, reason := range []string{fsm.ReasonUnpaid, fsm.ReasonLegal, fsm.ReasonAbuse} {
			others = append(others, f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: reason}).Block.ID)
		}
		f.fixed("c1")
		want(t, "on trial", f.blocks("vm-1"), "ports lifted 1320m")
		f.report(incident.Case{Check: incident.Confirmed, Returned: time.Now()})
		want(t, "it has returned", f.blocks("vm-1"), "ports lifted 1320m, ports active 1320m")
		f.fixed("c1")
		time.Sleep(time.Hour)
		want(t, "the next trial has to wait", f.blocks("vm-1"), "ports lifted 1260m, ports active 1260m")
		f.fixed("c1")
		want(t, "an hour later", f.blocks("vm-1"), "ports lifted 1260m, ports lifted 1260m")
		if wait := time.Until(responses(f.View())["c1"].TrialFrom).Round(time.Minute); wait != 2*time.Hour {
			t.Errorf("the third trial has to wait %v", wait)
		}
		for _, id := range others {
			if b, _ := f.View().Block(id); b.State != fsm.BlockActive {
				t.Errorf("a trial has lifted the block for %s", b.Reason)
			}
		}
	})
}

func TestATrialOfMeasuredAbuse(t *testing.T) {
	leading(t, `{"on":["mail"],"mode":"act","lasts":"1h","trial":true,"steps":[{"kind":"abused"}]}`, func(t *testing.T, f *fleet) {
		f.incident("i1", "vm-1", "mail", false)
		f.incident("i2", "vm-2", "mail", false)
		f.fixed("i1")
		f.fixed("i2")
		f.incident("i2", "vm-2", "mail", true)
		time.Sleep(3 * time.Minute)
		want(t, "it goes on", f.blocks("vm-1"), "ports lifted 57m, ports active 57m")
		want(t, "it has stopped", f.blocks("vm-2"), "ports lifted 57m")
		f.incident("i3", "vm-2", "mail", false)
		f.fixed("i3")
		want(t, "it is back, too soon for another trial", f.blocks("vm-2"), "ports lifted 57m, ports active 120m")
	})
}

func TestStaffCanEndATrial(t *testing.T) {
	leading(t, `{"on":["mail"],"mode":"act","lasts":"1h","trial":true,"steps":[{"kind":"abused"}]}`, func(t *testing.T, f *fleet) {
		f.incident("i1", "vm-1", "mail", false)
		f.fixed("i1")
		want(t, "on trial", f.blocks("vm-1"), "ports lifted 60m")
		for range 2 {
			if status := f.call("root", http.MethodPost, "/v1/answers/i1/start", "", nil); status != http.StatusOK {
				t.Fatalf("status %d", status)
			}
			time.Sleep(time.Second)
			want(t, "after the start", f.blocks("vm-1"), "ports lifted 60m, ports active 60m")
		}
	})
}

func TestNoTrialUnlessThePolicyAllowsIt(t *testing.T) {
	leading(t, spam, func(t *testing.T, f *fleet) {
		f.incident("i1", "vm-1", "mail", false)
		f.fixed("i1")
		want(t, "after the customer's word", f.blocks("vm-1"), "ports active 10m")
	})
}

func TestOneTrialForOneCause(t *testing.T) {
	for name, c := range map[string]struct {
		kind, owner, steps string
		shared             bool
	}{
		"the same ports":  {"guessing", "alice", `{"kind":"abused"}`, true},
		"more ports":      {"guessing", "alice", `{"kind":"ports","ports":["tcp/22-23"],"direction":"out"}`, false},
		"a stricter step": {"guessing", "alice", `{"kind":"abused"},{"kind":"drop","after":"150m"}`, false},
		"another cause":   {"scan", "alice", `{"kind":"ports","ports":["tcp/22"],"direction":"out"}`, false},
		"another owner":   {"guessing", "seller", `{"kind":"abused"}`, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.policy("reports", reported)
				f.policy("measured", `{"mode":"act","lasts":"24h","steps":[`+c.steps+`]}`)
				_, stop := f.lead()
				f.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "vm-1", Owner: c.owner, Kind: c.kind}, 0))
				f.report(incident.Case{Check: incident.Confirmed})
				f.fixed("i1") // too early to count
				time.Sleep(3 * time.Hour)
				if a := responses(f.View())["i1"]; a.TrialFrom.IsZero() == c.shared || len(a.Trials) > 0 {
					t.Errorf("before the click: %+v", a)
				}
				stop()
				for _, id := range []string{"c1", "i1"} {
					f.Apply(fsmtest.PutObject(customers.KindFixed.Name(), id, customers.Fixed{Incident: id, At: time.Now()}, 0))
				}
				_, stop = f.lead()
				defer stop()
				synctest.Wait()
				if blocks := f.blocks("vm-1"); strings.Contains(blocks, "active") == c.shared {
					t.Errorf("after the click: %s", blocks)
				}
				time.Sleep(3 * time.Minute)
				if blocks := f.blocks("vm-1"); !strings.Contains(blocks, "active") {
					t.Errorf("the abuse goes on: %s", blocks)
				}
			})
		})
	}
}

func TestOnlyACaseWithATrialOnTheSameVMSharesIt(t *testing.T) {
	for name, c := range map[string]struct {
		vm     string // of the measured incident; the case is about vm-1
		report incident.Case
	}{
		"a case about another VM": {"vm-2", incident.Case{Check: incident.Confirmed}},
	} {
		leading(t, reported, func(t *testing.T, f *fleet) {
			f.policy("measured", `{"mode":"act","lasts":"24h","steps":[{"kind":"abused"}]}`)
			f.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: c.vm, Owner: "alice", Kind: "guessing"}, 0))
			f.report(c.report)
			time.Sleep(3 * time.Hour)
			f.fixed("i1")
			blocks := f.blocks("vm-1") + f.blocks("vm-2")
			if a := responses(f.View())["i1"]; strings.Count(blocks, "active") != 2 || !a.TrialFrom.IsZero() {
				t.Errorf("%s: the blocks are %s, and the response is %+v", name, blocks, a)
			}
		})
	}
}
