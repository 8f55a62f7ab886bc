package response

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// attackFromOneSource has a policy with the step sources answer an attack on vm-1.
func (f *fleet) attackFromOneSource() {
	f.policy("web", `{"mode":"act","steps":[{"kind":"sources"}]}`)
	f.Apply(fsm.PutObject{Kind: incident.Object, ID: "i1",
		Data: `{"vm":"vm-1","kind":"flood_in","seen":{"sources":[{"of":"203.0.113.1","percent":90,"proven":true}]}}`})
}

func TestDecliningLetsTheSourcesInAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		_, stop := f.lead()
		defer stop()
		f.attackFromOneSource()
		want(t, "dropped", f.dropped(), "vm-1 [203.0.113.1/32]")
		if code := f.call("root", http.MethodPost, "/v1/answers/i1/decline", "", nil); code != http.StatusOK {
			t.Fatal(code)
		}
		want(t, "afterwards", f.dropped()+f.state("i1"), stateStopped)
	})
}
