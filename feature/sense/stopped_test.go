package sense

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
)

func TestOnlyABlockOfItsOwnTrafficStopsAnIncident(t *testing.T) {
	vm := fsm.Target{VM: "vm-1"}
	ports := func(d fsm.Direction, protocol uint8, numbers ...uint16) fsm.AddBlock {
		b := fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Ports, Direction: d}}
		for _, n := range numbers {
			b.Ports = append(b.Ports, fsm.PortRange{Protocol: protocol, First: n, Last: n})
		}
		return b
	}
	toPort25 := &incident.Summary{ToPorts: []incident.Share{{Of: "TCP 25", Percent: 99}}}
	for name, c := range map[string]struct {
		block fsm.AddBlock
		kind  string
		seen  *incident.Summary
		want  bool
	}{
		"mail closed, and a scan":        {ports(fsm.Out, 6, 25, 465, 587), "scan", nil, false},
		"mail closed, and mail":          {ports(fsm.Out, 6, 25, 465, 587), "mail", nil, true},
		"port 25 closed, and any mail":   {ports(fsm.Out, 6, 25), "mail", nil, false},
		"port 25 closed, and mail to it": {ports(fsm.Out, 6, 25), "mail", toPort25, true},
		"UDP closed, and a UDP flood":    {ports(fsm.In, 17, 0), "udp_flood", nil, true},
		"the other direction":            {fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In}}, "scan", nil, false},
		"one of two addresses":           {fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.7/32")}}, "scan", nil, false},
		"a rate":                         {fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e7}}}, "scan", nil, false},
		"all of the VM":                  {fsm.AddBlock{Target: vm}, "scan", nil, true},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7", "2001:db8::7")
		c.block.Reason = "abuse"
		fleet.Apply(c.block)
		r, _, _ := fleet.View().RestrictionOf(vm, nil)
		if got := stops(&r, c.kind, func() *incident.Summary { return c.seen }); got != c.want || r.Level == fsm.Unrestricted {
			t.Errorf("%s: stopped is %v, and the level %s", name, got, r.Level)
		}
	}
}

func TestANewOnlyBlockStopsNoFlood(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	fleet.Apply(fsm.BeginList{Upload: "u", Name: "feed"})
	fleet.Apply(fsm.AddListChunk{Upload: "u", Prefixes: []byte{32, 192, 0, 2, 7}})
	fleet.Apply(fsm.CommitList{Upload: "u"})
	fleet.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{NewOnly: true}})
	r, vms, _ := fleet.View().RestrictionOf(fsm.Target{VM: "vm-1"}, nil)
	if r.Level != fsm.Restricted || stops(&r, "udp_flood_out", func() *incident.Summary { return nil }) ||
		len(onAllAddresses(fleet.View(), vms[0])) > 0 {
		t.Errorf("the flood counts as stopped, or the level is wrong: %s", r.Level)
	}
}

func TestOnlyTheVictimOfAnAttackIsGated(t *testing.T) {
	vm := fsm.Target{VM: "vm-1"}
	for _, block := range []fsm.Kind{fsm.Limit, fsm.Gate} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
		fleet.Apply(fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: block, Rate: fsm.Rate{Packets: 100}}, Reason: "attack"})
		r, _, _ := fleet.View().RestrictionOf(vm, nil)
		for kind, attack := range map[string]bool{"udp_flood": true, "udp_flood_out": false, "traffic_day": false} {
			if got := gated(&r, kind); got != (attack && block == fsm.Gate) {
				t.Errorf("%s with a %s: gated is %v", kind, block, got)
			}
		}
	}
}
