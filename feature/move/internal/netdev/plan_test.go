package netdev

import (
	"reflect"
	"testing"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

func TestDevices(t *testing.T) {
	l := linktest.LinkTo(7, "b", 0)
	home, away := l.Home.Address, l.Away.Address
	for node, want := range map[string][]Device{
		"a": {{Name: "pv7", Number: 7, Note: "Palisade: VM web", MTU: 1500, Master: "br0", Path: Path{home, away, 4789, false}}},
		"b": {
			{Name: "ps7", Number: 7, Note: "Palisade: VM web", Bridge: true},
			{Name: "pv7", Number: 7, Note: "Palisade: VM web", MTU: 1500, Master: "ps7", Path: Path{away, home, 4789, false}},
		},
		"c": nil,
	} {
		if got := Devices(node, []state.StoredLink{l}); !reflect.DeepEqual(got, want) {
			t.Errorf("node %s: %+v, want %+v", node, got, want)
		}
	}
}

func TestPlacements(t *testing.T) {
	bridges := []string{"br0", "ps7", "ps8", "fwbr100i0"}
	guests := map[string][]fsm.NIC{"web": {{MAC: linktest.Web, Tap: "vnet0"}, {MAC: linktest.Mail, Tap: "vnet1"}},
		"other": {{MAC: linktest.Mail, Tap: "vnet2"}}}
	one, two := []state.StoredLink{linktest.LinkTo(7, "b", 1)}, []state.StoredLink{linktest.LinkTo(7, "b", 1), linktest.LinkTo(8, "b", 2)}
	for name, c := range map[string]struct {
		all   []state.StoredLink
		ports map[string]string
		works uint32
		want  []Placement
	}{
		"arrived": {one, map[string]string{"vnet0": "br0", "vnet1": "br0", "vnet2": "br0"}, 0,
			[]Placement{{"vnet0", "ps7"}}},
		"in place":                           {one, map[string]string{"vnet0": "ps7"}, 0, nil},
		"not attached by the hypervisor yet": {one, map[string]string{"vnet0": ""}, 0, nil},
		"no interface yet":                   {one, nil, 0, nil},
		"link to another node":               {[]state.StoredLink{linktest.LinkTo(7, "c", 1)}, map[string]string{"vnet0": "br0"}, 0, nil},
		"a newer link that does not work":    {two, map[string]string{"vnet0": "ps7"}, 7, nil},
		"a newer link that works":            {two, map[string]string{"vnet0": "ps7"}, 8, []Placement{{"vnet0", "ps8"}}},
		"arrived, with an older link":        {two, map[string]string{"vnet0": "br0"}, 0, []Placement{{"vnet0", "ps8"}}},
		"behind a bridge of its own": {
			one, map[string]string{"vnet0": "fwbr100i0", "fwln100i0": "fwbr100i0", "fwpr100p0": "br0"}, 0, []Placement{{"fwpr100p0", "ps7"}},
		},
	} {
		got := Placements("b", c.all, linktest.Interfaces(bridges, c.ports), guests, nil, func(number uint32) bool { return number == c.works })
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestSurplus(t *testing.T) {
	bridges := []string{"br0", "ps7", "ps8", "ps9", "ps01", "psx"}
	ports := map[string]string{"pv7": "ps7", "pv8": "ps8", "pv9": "ps9", "pv10": "br0", "vnet0": "ps9", "eth0": "br0", "pvlan": "br0"}
	got := Surplus(Devices("b", []state.StoredLink{linktest.LinkTo(7, "b", 1)}), linktest.Interfaces(bridges, ports))
	want := []Device{{Name: "ps8", Number: 8, Bridge: true}, {Name: "pv10", Number: 10}, {Name: "pv8", Number: 8}}
	if !reflect.DeepEqual(got, want) { // ps9 still has a guest
		t.Errorf("%+v, want %+v", got, want)
	}
}

// TestNICs: the traffic of VMs is only counted by the NICs below the node's bridges.
func TestNICs(t *testing.T) {
	all := topology.New([]links.Link{
		{Index: 1, Name: "eth0"}, {Index: 2, Name: "bond0", Kind: "bond"}, {Index: 3, Name: "eth1", Master: 2},
		{Index: 4, Name: "eth0.7", Kind: "vlan", Lower: 1, Master: 5}, {Index: 5, Name: "br0", Kind: "bridge"},
		{Index: 6, Name: "vnet0", Kind: "tun", Master: 5}, {Index: 7, Name: "br1", Kind: "bridge"}, {Index: 8, Name: "eth2", Master: 7},
	})
	for index, want := range map[int][]string{0: nil, 1: {"eth0"}, 2: {"bond0"}, 4: {"eth0"}, 5: {"eth0"}, 6: nil, 7: {"eth2"}} {
		if got := all.PhysicalNICs(index); !reflect.DeepEqual(got, want) {
			t.Errorf("the NICs of %s are %q, want %q", all.Indexed[index].Name, got, want)
		}
	}
}
