package gate

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestTheClientsOfAnAttackedNetworkAreLearned(t *testing.T) {
	fleet := apitest.New(t)
	ops, _ := shared.AddVictims(fleet.View(), "i1", []string{"vm-1"})
	fleet.Apply(fsm.Batch{Ops: ops})
	for _, ended := range []*time.Time{nil, new(time.Now())} {
		fleet.Apply(shared.Incidents.Put("i1", incident.Incident{Network: "192.0.2.0/24", Kind: incident.Spread, Ended: ended}, nil))
		if learned := attacked(fleet.View())["vm-1"]; learned != (ended == nil) {
			t.Errorf("the incident ended at %v; the clients are learned: %t", ended, learned)
		}
	}
}
