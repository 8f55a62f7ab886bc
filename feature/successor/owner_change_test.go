package successor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestStaffAreToldIfAVMTakesPermissionToSpoofToAnotherClient(t *testing.T) {
	const told = "VM web went from ann to bob with its service, and has kept its anti-spoofing setting"
	for setting, want := range map[fsm.AntiSpoofing]string{
		fsm.SourceOff: told, fsm.SourceReport: told, fsm.SourceOn: "", fsm.SourceInherit: "",
	} {
		state := fsmtest.New(t)
		state.Apply(fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
		state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann", SourceGuard: setting})
		state.Apply(fsm.DeclareVM{ID: "web", Owner: "bob", OwnerOnly: true, ByBilling: true, SameService: true})
		if got := changedClient(state.View(), state.View().VMs("")); got != want {
			t.Errorf("with the setting %q, the problem is %q, want %q", setting, got, want)
		}
	}
}

func (b *bed) filter(target fsm.Target) string {
	return b.block("user:staff", fsm.AddBlock{Target: target, Terms: fsm.Terms{From: &fsm.Senders{Prefixes: prefixes("203.0.113.7/32")}}})
}

// tag is the platform's report of an owner.
func (b *bed) tag(vm, owner string) {
	b.Apply(fsm.DeclareVM{ID: vm, Owner: owner, OwnerOnly: true})
	synctest.Wait()
}

func (b *bed) wantQuestion(want string) {
	b.t.Helper()
	time.Sleep(2 * lookEvery) // virtual
	synctest.Wait()
	if got, _ := b.work.moved.Load().(string); got != want {
		b.t.Errorf("the problem is %q, want %q", got, want)
	}
}

func TestStaffAreAskedWhileAVMKeepsSomethingOfAFormerOwner(t *testing.T) {
	run(t, func(b *bed) {
		b.see("web", "web", 1, "192.0.2.1")
		b.tag("web", "ann")
		own, ofAccount := b.filter(fsm.Target{ToVM: "web"}), b.filter(fsm.Target{ToAccount: "ann"})
		onAddress := b.block("user:staff", fsm.AddBlock{Target: fsm.Target{Prefix: prefixes("192.0.2.1/32")[0]}, WhileHeld: true})
		const question = "VM web went from ann to bob without a person's confirmation, and has kept "
		b.tag("web", "bob")
		b.wantQuestion(question + "filter b1, filter b2 of account ann, block b3 on 192.0.2.1")
		b.tag("web", "ann")
		b.wantQuestion("")
		b.tag("web", "bob")
		for _, id := range []string{own, ofAccount, onAddress} {
			b.Apply(fsm.LiftBlock{ID: id})
		}
		b.wantQuestion("")
		b.Apply(fsm.UndoUnblock{ID: own})
		b.wantQuestion(question + "filter b1")
		b.Apply(fsm.LiftBlock{ID: own})
		b.wantQuestion("")
		b.filter(fsm.Target{ToAccount: "ann"})
		b.wantQuestion(question + "filter b4 of account ann")
	})
}

func TestAReinstalledVMKeepsTheFiltersOfAFormerOwner(t *testing.T) {
	for owner, question := range map[string]string{
		"bob": "VM new went from ann to bob without a person's confirmation, and has kept filter b1, filter b2 of account ann",
		"ann": "", // the reinstallation corrects the owner
	} {
		run(t, func(b *bed) {
			b.call("PUT", "/v1/successors", `{"follow":["name"]}`, 200)
			b.see("old", "web", 1, "192.0.2.1")
			b.tag("old", "ann")
			b.filter(fsm.Target{ToVM: "old"})
			b.filter(fsm.Target{ToAccount: "ann"})
			b.tag("old", "bob")
			b.remove("old")
			b.Apply(fsm.DeclareVM{ID: "new", Owner: owner})
			b.see("new", "web", 2, "192.0.2.1")
			b.wantQuestion(question)
			if heir, _ := b.View().VM("new"); len(b.View().FiltersOf(heir)) != 2 {
				b.t.Errorf("the new VM of %s has the filters %v", owner, b.View().FiltersOf(heir))
			}
		})
	}
}

func TestAPolicyThatBlocksOutlastsAnOwnerFromThePlatformUntilStaffDecide(t *testing.T) {
	settle := func(same bool) func(*bed) {
		return func(b *bed) {
			b.ApplyAsStaff(fsm.DeclareVM{ID: "web", Owner: "bob", OwnerOnly: true, SameCustomer: same, NewCustomer: !same})
		}
	}
	for name, c := range map[string]struct {
		then func(*bed)
		ends bool
	}{
		"a correction":      {func(b *bed) { b.tag("web", "ann") }, false},
		"the same customer": {settle(true), false},
		"a new customer":    {settle(false), true},
		"a sale by staff":   {func(b *bed) { b.ApplyAsStaff(fsm.DeclareVM{ID: "web", Owner: "cy", OwnerOnly: true}) }, true},
	} {
		run(t, func(b *bed) {
			ended := func(id string) bool {
				o, _ := shared.Policies.Object(b.View(), id)
				return shared.Policies.Orphaned(b.View(), o)
			}
			b.see("web", "web", 1, "192.0.2.1")
			b.tag("web", "ann")
			b.Apply(shared.Policies.Put("strict", shared.Policy{VM: "web", Mode: "act", Steps: []shared.PolicyStep{{Kind: "drop"}}}, nil))
			b.Apply(shared.Policies.Put("lenient", shared.Policy{VM: "web", Mode: "tell"}, nil))
			b.tag("web", "bob")
			b.wantQuestion("VM web went from ann to bob without a person's confirmation, and has kept policy strict")
			c.then(b)
			b.wantQuestion("")
			if ended("strict") != c.ends || !ended("lenient") {
				b.t.Errorf("after %s, the strict policy has ended: %t; the lenient one: %t", name, ended("strict"), ended("lenient"))
			}
		})
	}
}

func TestOnlyAnOpenBlockOfTheSellerPutsASaleInDoubt(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.tag("old", "ann")
		own := b.filter(fsm.Target{ToVM: "old"})
		b.tag("old", "bob")
		differs := func() bool {
			sold, _ := b.View().VM("old")
			return otherCustomer(b.View(), sold, &fsm.VM{Owner: "ann"})
		}
		if differs() {
			b.t.Error("the VM has ann's filter, but is certainly another customer's")
		}
		if b.Apply(fsm.LiftBlock{ID: own}); !differs() {
			b.t.Error("ann's next VM can inherit from bob's, although her filter is over")
		}
	})
}
