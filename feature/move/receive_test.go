package move

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

func TestTheVMOfADeadNodeIsReportedOnlyInAnotherSubnet(t *testing.T) {
	ns := nstest.New(t)
	ns.IP("link add br0 up type bridge")
	ns.IP("addr add 10.9.0.1/24 dev br0")
	for address, reported := range map[string]bool{"10.9.0.2": false, "10.9.1.2": true} {
		f, nics := apitest.New(t, "dead"), []fsm.NIC{{MAC: linktest.Web, Tap: "tap0", Network: fsm.NetworkBridge}}
		f.Apply(fsm.PutNode{Node: fsm.Node{ID: "dead", Addresses: []netip.Addr{netip.MustParseAddr(address)}}})
		f.Apply(fsm.ObserveVM{ID: "web", Node: "dead", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
		f.Apply(fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 2, NICs: nics})
		m := newMover(featuretest.Node(f, feature.Node{
			Links:  links.New(slog.New(slog.DiscardHandler)),
			Tables: feature.Tables{New: func(string) feature.Table { return unusedTable{} }},
			Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(map[string][]fsm.NIC{"web": nics}) },
			Ask:    func(context.Context, string, fsm.Query) (fsm.Report, error) { return fsm.Report{}, fsm.ErrUnavailable },
		}), &Config{})
		m.kernel = kernelOf(t, ns)
		m.node.Links.Set(links.Link{Index: 9, Name: "tap0"})
		m.receive(t.Context())
		m.tasks.Wait()
		if problem := m.tasks.Failing(); m.tasks.Len() != 1 || (problem != "") != reported {
			t.Errorf("with the old node at %s, there are %d tasks, and the problem is %q", address, m.tasks.Len(), problem)
		}
	}
}
