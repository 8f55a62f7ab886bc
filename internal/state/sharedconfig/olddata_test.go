package sharedconfig

import (
	"maps"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestKeysThatWereStoredApart(t *testing.T) {
	fleet := apitest.NewUpgraded(t, 16)
	fleet.Apply(fsm.PutObject{Kind: "node-config", ID: "n1", Data: `{"keys":{"apps.domain":"a"},"later":{"lists.dir":"b"}}`})
	all := Keys{"apps.domain": "a", "lists.dir": "b"}
	if got := OfFleet(fleet.View()); len(got) != 1 || !maps.Equal(got, all.ComparedIn(16)) {
		t.Errorf("in format 16, the fleet has %v", got)
	}
	fleet.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	if got := OfFleet(fleet.View()); !maps.Equal(got, all) {
		t.Errorf("after the upgrade, the fleet has %v", got)
	}
	if ops := Publish(fleet.View(), "n1", all); len(ops) > 0 {
		t.Errorf("the same keys are published again: %v", ops)
	}
}
