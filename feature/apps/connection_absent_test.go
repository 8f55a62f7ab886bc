package apps

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestALinkToAnAbsentVMCanBeRepeated(t *testing.T) {
	fleet, app, request := apitest.New(t), &state.App{Account: "alice"}, apitypes.LinkRequest{VM: "db", Port: 5432}
	fleet.RunVM("db", "db", "n1", "192.0.2.5")
	fleet.Apply(fsm.DeclareVM{ID: "db", Owner: "alice"})
	if err := addLink(app, fleet.View(), request); err != nil {
		t.Fatal(err)
	}
	fleet.Apply(fsm.ObserveVM{ID: "db", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	if err := addLink(app, fleet.View(), request); err != nil || len(app.Links) != 1 {
		t.Errorf("the links are %v: %v", app.Links, err)
	}
	if err := addLink((&state.App{Account: "alice"}), fleet.View(), request); err == nil || !strings.Contains(err.Error(), "when it is back") {
		t.Errorf("a new link: %v", err)
	}
}
