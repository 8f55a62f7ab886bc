package netdev

import (
	"reflect"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

func TestAPortInNoBridgeIsConnectedAfterAWhile(t *testing.T) {
	guests := map[string][]fsm.NIC{"web": {{MAC: linktest.Web, Tap: "vnet0"}}}
	loose, inPlace := linktest.Interfaces([]string{"ps7"}, map[string]string{"vnet0": ""}),
		linktest.Interfaces([]string{"ps7"}, map[string]string{"vnet0": "ps7"})
	again := linktest.Interfaces([]string{"ps7", "br0"}, map[string]string{"vnet0": ""}) // the same name with another index
	var u Unplugged
	now := time.Now()
	for _, step := range []struct {
		name     string
		after    time.Duration
		existing topology.Interfaces
		want     []Placement
	}{
		{"just made", 0, loose, nil},
		{"the hypervisor still has time", plugTime / 2, loose, nil},
		{"abandoned", plugTime / 2, loose, []Placement{{"vnet0", "ps7"}}},
		{"connected", 0, inPlace, nil},
		{"taken out again", plugTime, loose, nil},
		{"replaced by a new interface", plugTime, again, nil},
	} {
		now = now.Add(step.after)
		abandoned := u.Abandoned(step.existing, guests, now)
		got := Placements("b", []state.StoredLink{linktest.LinkTo(7, "b", 1)}, step.existing, guests, abandoned, func(uint32) bool {
			return true
		})
		if !reflect.DeepEqual(got, step.want) {
			t.Errorf("%s: %v, want %v", step.name, got, step.want)
		}
	}
}

func TestNoPortIsConnectedPastItsFirewall(t *testing.T) {
	guests := map[string][]fsm.NIC{"web": {{MAC: linktest.Web, Tap: "tap100i0"}}}
	existing := linktest.Interfaces([]string{"ps7"}, map[string]string{"tap100i0": "", "fwpr100p0": "ps7"})
	var u Unplugged
	now := time.Now()
	u.Abandoned(existing, guests, now)
	if ports := u.Abandoned(existing, guests, now.Add(plugTime)); len(ports) != 0 {
		t.Errorf("%v would be connected without their firewall bridge", ports)
	}
}
