package successor

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/causes"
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
