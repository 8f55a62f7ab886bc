package report

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestACaseFollowsANewIDAndAReinstallation(t *testing.T) {
	for source, want := range map[fsm.Phase][]string{fsm.PhaseStopped: {"vm-2"}, fsm.PhaseRemoved: {"vm-2"}} {
		inBed(t, func(t *testing.T, b *bed) {
			b.connects("vm-1", time.Time{}, 1000)
			b.add(logLine("192.0.2.1", 10*time.Minute))
			b.Apply(fsm.ObserveVM{ID: "vm-1", Node: "n1", Phase: source, Epoch: 1})
			b.Apply(fsm.PutObject{Kind: shared.SuccessionName, ID: "vm-1", Data: `{"state":"followed","vm":"vm-2"}`})
			time.Sleep(time.Minute)
			var open []string
			for _, i := range fsmtest.Objects[incident.Incident](b.View(), incident.Object) {
				if i.Ended == nil && i.Founded() {
					open = append(open, i.VM)
				}
			}
			if !slices.Equal(open, want) {
				t.Errorf("the old VM is %s: %v have open cases, want %v", source, open, want)
			}
		})
	}
}
