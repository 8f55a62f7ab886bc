package configwatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestTheFleetKeepsItsKeysUntilAllNodesAreEdited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := apitest.New(t)
		fleet.Form()
		leader := New(nil).New(featuretest.Node(fleet, feature.Node{}))
		go func() { _ = leader.Leading[0].Run(t.Context()) }()
		restart := func(node string, keys sharedconfig.Keys) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_ = New(keys).New(featuretest.Node(fleet, feature.Node{ID: node})).Loops[0].Run(ctx)
		}
		want := func(domain, problem string) {
			t.Helper()
			if got, _ := sharedconfig.Lookup(fleet.View(), "apps.domain", nil); got != domain {
				t.Errorf("the fleet's domain is %q, want %q", got, domain)
			}
			if got := leader.Problems[0].Look(time.Now()); got != problem {
				t.Errorf("the problem is %q, want %q", got, problem)
			}
		}
		const lacking = "[apps] on n2 lacks domain; [record] on n2 lacks address"
		restart("n1", sharedconfig.Keys{"apps.domain": "a.example", "record.address": "db:3306"})
		want("a.example", "")
		fleet.Admit("n2")
		restart("n2", nil)
		want("a.example", lacking)
		fleet.Apply(fsm.RetireNode{ID: "n1", Force: true})
		restart("n2", nil)
		want("a.example", lacking)

		fleet.Admit("n3")
		changed := sharedconfig.Keys{"apps.domain": "b.example", "record.address": "db:3306"}
		restart("n2", changed)
		want("a.example", "[apps] on n2 differs in domain; [apps] on n3 lacks domain; [record] on n3 lacks address")
		restart("n3", changed)
		want("b.example", "")
		restart("n2", nil)
		want("b.example", lacking)
		restart("n3", nil)
		want("", "")
	})
}
