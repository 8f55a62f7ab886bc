package move

import (
	"context"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func observeManaged(f *apitest.Fleet, id, manager string, phase fsm.Phase) {
	nic := fsm.NIC{MAC: linktest.Web, ManagedBy: manager, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}}
	f.Apply(fsm.ObserveVM{ID: id, Node: "a", Phase: phase, Epoch: 1, NICs: []fsm.NIC{nic}})
}

type oneConnection struct{ feature.Connections }

func (oneConnection) List(context.Context, []netip.Prefix) ([][]byte, error) {
	return [][]byte{{1}}, nil
}

func TestNeutronsConnectionsAreNotCopied(t *testing.T) {
	f := apitest.New(t, "a")
	m := &mover{node: featuretest.Node(f, feature.Node{Extras: feature.Extras{feature.Migration{Connections: oneConnection{}}}})}
	for manager, want := range map[string]int{"": 1, "proxmox": 1, "openstack": 0} {
		observeManaged(f, "vm", manager, fsm.PhaseRunning)
		if got := len(m.tracked(t.Context(), "vm").Entries); got != want {
			t.Errorf("managed by %q: %d entries, want %d", manager, got, want)
		}
	}
}
