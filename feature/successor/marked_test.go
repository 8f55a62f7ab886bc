package successor

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestARoundLooksOnlyAtVMsWithAPastOrATwin(t *testing.T) {
	fleet := apitest.New(t)
	node := featuretest.Node(fleet, feature.Node{})
	add := func(id string, mac byte) {
		nics := []fsm.NIC{{MAC: fsm.MAC{2, 0, 0, 0, 0, mac}}}
		fleet.Apply(fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1, NICs: nics})
		fleet.Apply(fsm.DeclareVM{ID: id, Owner: "ann"})
	}
	var following marks
	expect := func(want ...string) {
		t.Helper()
		for _, m := range []*marks{&following, {}} {
			var got []string
			for vm := range m.read(&node).notable() {
				got = append(got, vm.ID)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the notable VMs are %v, want %v", got, want)
			}
		}
	}
	add("a", 1)
	add("b", 2)
	add("c", 3)
	expect()
	add("twin", 1)
	expect("a", "twin")
	fleet.Apply(fsm.DeclareVM{ID: "c", Owner: "bob"})
	expect("a", "c", "twin")
}
