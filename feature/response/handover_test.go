package response

import (
	"iter"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestProxiedConnectionsFollowTheVM checks that the destination of a migration copies connections from the source while the VM migrates and
// for some seconds after, but not later, and that a node deletes the connections of a VM that has left.
func TestProxiedConnectionsFollowTheVM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		log := slog.New(slog.NewTextHandler(t.Output(), nil))
		old := &fakeKernel{serves: []string{"ann"}, tables: []table.Table{rules(nil, nil)}}
		topic, answerer := askProxied.By(newProxy(old.node(featuretest.Node(f, feature.Node{Log: log}))).Proxied)
		from := &apitest.Member{Answers: map[string]fsm.Answerer{topic: answerer}}
		f.Set(func() { f.Peers["n1"] = from })

		kernel, nics := &fakeKernel{}, map[string][]fsm.NIC{}
		p := newProxy(kernel.node(featuretest.Node(f, feature.Node{
			ID: "n2", Log: log, Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(nics) },
		})))
		second := func(want string) {
			t.Helper()
			s := feature.State{View: f.View(), Reset: true, CaughtUp: true, Local: enforce.Local{Reported: true, NICs: enforce.MapOf(nics)}}
			if err := p.Reconcile(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			p.Count(t.Context())
			if got := strings.Join(kernel.serves, ", "); got != want {
				t.Errorf("the new node serves %q, want %q", got, want)
			}
			time.Sleep(time.Second)
		}
		vm, _ := f.View().VM("vm-1")
		observe := func(phase fsm.Phase) {
			f.Apply(fsm.ObserveVM{ID: "vm-1", Name: "guest1", Kind: "netns", Node: "n2", Phase: phase, Epoch: 2, NICs: vm.NICs})
		}
		second("")
		observe(fsm.PhaseIncoming)
		arrived := map[string][]fsm.NIC{"vm-1": {{Tap: "rt0", Network: fsm.NetworkRouted}}, "vm-2": {{Tap: "vnet0", Network: fsm.NetworkBridge}}}
		nics = arrived
		second("ann to 192.0.2.1/32")
		time.Sleep(time.Minute) // a large VM takes long to migrate
		old.serves = []string{"ben"}
		second("ben to 192.0.2.1/32")
		observe(fsm.PhaseRunning)
		old.serves = []string{"cem"} // connected in the last moment
		second("ben to 192.0.2.1/32, cem to 192.0.2.1/32")
		time.Sleep(2 * lastMoment)
		asked := from.Asked
		second("ben to 192.0.2.1/32, cem to 192.0.2.1/32")
		p = newProxy(p.node) // the agent starts again
		second("ben to 192.0.2.1/32, cem to 192.0.2.1/32")
		if from.Asked != asked {
			t.Error("it still asks long after the migration")
		}
		nics = map[string][]fsm.NIC{}
		second("ben to 192.0.2.1/32, cem to 192.0.2.1/32")
		time.Sleep(2 * lastMoment)
		second("")
	})
}
