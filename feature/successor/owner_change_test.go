package successor

import (
	"testing"

	"github.com/palisade/palisade/fsm"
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
		if got := movedWithService(state.View()); got != want {
			t.Errorf("with the setting %q, the problem is %q, want %q", setting, got, want)
		}
	}
}
