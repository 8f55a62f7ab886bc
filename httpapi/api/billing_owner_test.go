package api

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestABlockedAddressMovesWithItsService(t *testing.T) {
	state, address := fsmtest.New(t), netip.MustParsePrefix("203.0.113.7/32")
	vm := state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann", Addresses: []netip.Prefix{address}}).VM
	state.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: address}, Reason: fsm.ReasonAbuse, WhileHeld: true})
	check := &MistakeCheck{caller: &Caller{Scope: fsm.ScopeBilling}, view: state.View()}
	for _, sameService := range []bool{false, true} {
		if p := check.OwnerRefusal(vm, "bob", sameService); (p == nil) != sameService {
			t.Errorf("with the same service (%t): %v", sameService, p)
		}
	}
	state.Apply(fsm.DeclareVM{ID: "web", Owner: "bob", OwnerOnly: true, ByBilling: true, SameService: true})
	if state.View().CountActive() != 1 {
		t.Error("the move has ended the block")
	}
}
