package sense

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestGatesAreFollowedWithoutReadingAllVMs(t *testing.T) {
	const vms = 100
	fleet := apitest.New(t, "n2")
	for i := range vms {
		fleet.RunVM(fmt.Sprint("vm-", i), fmt.Sprint("web", i), "n1", fmt.Sprint("198.51.100.", i+1))
	}
	fleet.RunVM("away", "away", "n2", "203.0.113.1")
	d := newDetector(featuretest.Node(fleet, feature.Node{}), nil)
	expect := func(want ...string) {
		t.Helper()
		if got := d.counters()["n1"]; !slices.Equal(got, want) {
			t.Errorf("gated are %v, want %v", got, want)
		}
	}
	expect()
	gate := fleet.Apply(fsm.AddBlock{Target: fsm.Target{Account: "shop"}, Terms: fsm.Terms{Kind: fsm.Gate}}).Block
	fleet.Apply(fsm.DeclareVM{ID: "away", Owner: "shop"})
	expect()
	fleet.Apply(fsm.DeclareVM{ID: "vm-7", Owner: "shop"})
	expect("vm-7")
	if allocations := testing.AllocsPerRun(10, func() { d.counters() }); allocations > 2*vms {
		t.Errorf("a round makes %v allocations", allocations)
	}
	fleet.Apply(fsm.LiftBlock{ID: gate.ID})
	expect()
}

func TestABanLeavesTheProfilesAlone(t *testing.T) {
	fleet := apitest.New(t)
	d := newDetector(featuretest.Node(fleet, feature.Node{}), nil)
	d.look(time.Now(), true, nil)
	before := reflect.ValueOf(d.profiles).UnsafePointer()
	fleet.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.9/32")}})
	d.look(time.Now(), true, nil)
	if reflect.ValueOf(d.profiles).UnsafePointer() != before {
		t.Error("the profiles of all VMs were read again")
	}
}
