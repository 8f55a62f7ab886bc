package successor

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestStaffDecideAboutAReusedID(t *testing.T) {
	for verb, owner := range map[string]string{"accept": "ann", "decline": ""} {
		run(t, func(b *bed) {
			b.call("PUT", "/v1/successors", `{"follow":["name"]}`, 200) // it must not undo the decision
			b.see("pve-100", "web", 1, "192.0.2.1")
			old := b.Apply(fsm.DeclareVM{ID: "pve-100", Owner: "ann"}).VM
			b.block("user:bill", fsm.AddBlock{Target: fsm.Target{VM: old.ID}})
			b.Apply(fsm.ObserveVM{ID: old.ID, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: &fsm.Reuse{Revision: old.Revision}})
			synctest.Wait()
			if asked := b.call("GET", "/v1/successors", "", 200).Items; len(asked) != 1 || asked[0].Owner != "ann" || b.problem() == "" {
				b.t.Fatalf("the questions are %+v, and the problem is %q", asked, b.problem())
			}
			b.call("POST", "/v1/successors/web/"+verb, "", 200)
			if blocked := b.blocked(old.ID) != ""; blocked != (verb == "accept") || b.owner(old.ID) != owner || b.problem() != "" {
				b.t.Errorf("%s: blocked %t, owner %q, problem %q", verb, blocked, b.owner(old.ID), b.problem())
			}
		})
	}
}

func TestAReusedAddressAloneRaisesNoQuestion(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "ann"})
		b.remove("old")
		b.see("new", "shop", 2, "192.0.2.1")
		if asked := b.call("GET", "/v1/successors", "", 200).Items; len(asked) > 0 {
			b.t.Errorf("the questions are %+v", asked)
		}
	})
}

func TestADecisionAboutADeletedVMWithAReusedIDIsAboutItsSuccessor(t *testing.T) {
	run(t, func(b *bed) {
		b.see("pve-100", "web", 1, "192.0.2.1")
		old := b.Apply(fsm.DeclareVM{ID: "pve-100", Owner: "ann"}).VM
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: old.ID}, Reason: fsm.ReasonAbuse})
		b.Apply(fsm.ObserveVM{ID: old.ID, Name: "web", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: &fsm.Reuse{Revision: old.Revision}})
		b.remove(old.ID)
		b.see("pve-101", "web", 2, "192.0.2.2")
		b.call("POST", "/v1/successors/pve-100/accept", "", 200)
		if got := b.blocked("pve-101"); got != "abuse by token:staff" {
			b.t.Errorf("%q blocks the successor", got)
		}
	})
}

func (b *bed) keepVisitorFrom(vm string) {
	visitor := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: vm}, Terms: fsm.Terms{From: visitor}})
}

func TestTheQuestionAboutAReusedIDNamesFilters(t *testing.T) {
	run(t, func(b *bed) {
		b.see("pve-100", "web", 1, "192.0.2.1")
		old := b.Apply(fsm.DeclareVM{ID: "pve-100", Owner: "ann"}).VM
		b.keepVisitorFrom(old.ID)
		b.Apply(fsm.ObserveVM{ID: old.ID, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Reuse: &fsm.Reuse{Revision: old.Revision}})
		asked := reusedIDs(&belongings{view: b.View()}, time.Now().Add(answerTime))
		if len(asked) != 1 || !slices.Contains(asked[0].Settings, "filters") {
			b.t.Errorf("the questions are %+v", asked)
		}
	})
}
