package response

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/wire"
)

// steps returns a step of another feature. It moves VMs to other nodes, and refuses vm-2.
func steps() []feature.Step {
	return []feature.Step{{
		Kind: "carry", Help: "Carries the VM to the node in the parameter.",
		Check: func(node string) error {
			if node != "n1" {
				return errors.New("is not a node")
			}
			return nil
		},
		Take: func(_ context.Context, _, vm, _ string) error {
			if vm == "vm-2" {
				return errors.New("it is too heavy")
			}
			return nil
		},
	}}
}

func TestADeclineEndsAStepAfterItsIncident(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("away", `{"mode":"propose","steps":[{"kind":"carry","parameter":"n1"},{"kind":"drop"}]}`)
		_, stop := f.lead()
		defer stop()
		inForce := func() int {
			synctest.Wait()
			return len(maps.Collect(feature.StepsInForce(f.View(), "carry")))
		}
		f.incident("i1", "vm-1", "scan", false)
		synctest.Wait()
		f.call("staff", http.MethodPost, "/v1/answers/i1/accept", "", nil)
		time.Sleep(time.Minute)
		f.incident("i1", "vm-1", "scan", true)
		if inForce() != 1 || f.state("i1") != stateOver {
			t.Fatalf("after the incident, %d steps are in force, and the answer is %s", inForce(), f.state("i1"))
		}
		if code := f.call("staff", http.MethodPost, "/v1/answers/i1/decline", "", nil); code != http.StatusOK || inForce() != 0 {
			t.Errorf("after a decline (%d), %d steps are in force", code, inForce())
		}
	})
}

// TestAFeatureAddsAStep: the step is in force as long as the blocks of the policy. It is left out if it is not possible.
func TestAFeatureAddsAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var p wire.Problem
		if f.call("root", http.MethodPut, "/v1/policies/typo", `{"mode":"act","steps":[{"kind":"cary"}]}`, &p); !strings.Contains(p.Detail,
			"sources, synproxy, abused, carry") {
			t.Errorf("an unknown step: %+v", p)
		}
		var planned PolicyPreview
		var all Policies
		f.policy("away", `{"mode":"act","steps":[{"kind":"carry","parameter":"n1"},{"kind":"drop","after":"1m"}]}`)
		_, stop := f.lead()
		defer stop()
		inForce := func() map[string]string {
			synctest.Wait()
			return maps.Collect(feature.StepsInForce(f.View(), "carry"))
		}
		f.incident("i1", "vm-1", "scan", false)
		f.incident("i2", "vm-2", "scan", false)
		f.incident("i3", "vm-3", "scan", false)
		f.call("look", http.MethodPost, "/v1/policies/away/preview", `{"mode":"act","steps":[{"kind":"carry","parameter":"n1"}]}`, &planned)
		if len(planned.Incidents) != 3 || len(planned.Incidents[0].Blocks) != 1 || planned.Incidents[0].Refused != "" {
			t.Errorf("the preview is %+v", planned)
		}
		f.call("look", http.MethodGet, "/v1/policies", "", &all)
		if len(all.Steps) != 1 || all.Steps[0] != (AddedStep{"carry", steps()[0].Help}) {
			t.Errorf("the kinds are %+v", all.Steps)
		}
		if got := inForce(); len(got) != 2 || got["vm-1"] != "n1" || got["vm-3"] != "n1" {
			t.Errorf("in force: %v", got)
		}
		if code := f.call("staff", http.MethodPost, "/v1/answers/i3/decline", "", nil); code != http.StatusOK || len(inForce()) != 1 {
			t.Errorf("after a decline (%d): %v", code, inForce())
		}
		want(t, "why it was left out", responses(f.View())["i2"].Why, "no carry: it is too heavy")
		time.Sleep(time.Hour)
		want(t, "the next step", f.blocks("vm-1")+f.blocks("vm-2"), "drop active 10mdrop active 10m")
		f.incident("i1", "vm-1", "scan", true)
		time.Sleep(9 * time.Minute)
		if got := inForce(); len(got) != 1 {
			t.Errorf("while the blocks stay: %v", got)
		}
		time.Sleep(2 * time.Minute)
		if got := inForce(); len(got) != 0 {
			t.Errorf("after the blocks: %v", got)
		}
	})
}
