package response

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/kinds"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

func TestAPolicyForAllKindsOnlyProposesForLaterOnes(t *testing.T) {
	f := newFleet(t)
	for data, want := range map[string]string{`"generation":1,`: stateProposed, ``: stateActing} {
		f.Apply(fsm.PutObject{Kind: kindPolicy.Name(), ID: "all", Data: `{` + data + `"mode":"act","max_vms":9,"steps":[{"kind":"drop"}]}`})
		for kind, want := range map[string]string{"volume_in": want, "scan": stateActing} {
			found := incident.Incident{VM: "vm-1", Kind: kind}
			s := situation{incident: &found, policy: choose(policies(f.View()), f.View(), &found), now: time.Now()}
			if got := s.begin().response.State; got != want {
				t.Errorf("with %s and %s, the answer is %s", data, kind, got)
			}
		}
		if text := olderPolicies(f.View()); strings.Contains(text, "volume_in") != (want == stateProposed) {
			t.Errorf("with %s, the problem is %q", data, text)
		}
		if text := olderPolicies(f.View()); strings.Contains(text, incident.Spread) {
			t.Errorf("with %s, the problem names attacks on a whole network, for which it proposes nothing: %q", data, text)
		}
	}
	f.policy("all", `{"generation":1,"mode":"act","steps":[{"kind":"drop"}]}`)
	if p := policies(f.View())[0]; p.Generation != kinds.Present() {
		t.Errorf("a policy that is set now has the generation %d", p.Generation)
	}
	if p := choose(policies(f.View()), f.View(), &incident.Incident{Kind: incident.Spread, Network: "192.0.2.0/24", VMs: 5}); p != nil {
		t.Error("a policy for all kinds answers an attack on a whole network")
	}
}
