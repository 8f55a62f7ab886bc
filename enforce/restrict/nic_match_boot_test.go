package restrict

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestNICsUseNoMACThatOthersMayHave(t *testing.T) {
	own, gateway, state := fsm.MAC{2, 1}, fsm.MAC{2, 2}, fsmtest.New(t)
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", MACs: []fsm.MAC{gateway}}})
	vm := &fsm.VM{ID: "vm1", NICs: []fsm.NIC{{MAC: own}, {MAC: gateway}, {MAC: fsm.MAC{2, 3}, Tap: "one-7-0", ManagedBy: "opennebula"}}}
	p := Plan[int]{Guests: guestsOf(&State{View: state.View(), Local: &enforce.Local{}}, []*fsm.VM{vm}, nil)}
	want := []NICMatch{{Key: ByMAC, Element: own.String()}, {Key: ByInterface, Element: "one-7-0"}}
	if got := p.MatchesOrMACs(vm.ID); !slices.Equal(got, want) {
		t.Errorf("matches %v, want %v", got, want)
	}
}
