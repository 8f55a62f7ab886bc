package fsm

import (
	"testing"
	"time"
)

// Earlier builds logged such blocks in format 7, and refused them. A replay of their log must not create them.
func TestPublicOnlyDependsOnTheFormatOfTheEntry(t *testing.T) {
	smtp := []PortRange{{Protocol: 6, First: 25, Last: 25}}
	for name, c := range map[string]struct {
		op    AddBlock
		valid bool
	}{
		"ports of all VMs":    {AddBlock{Target: Target{AllVMs: true}, Terms: Terms{Kind: Ports, Ports: smtp}}, true},
		"a limit of all VMs":  {AddBlock{Target: Target{AllVMs: true}, Terms: Terms{Kind: Limit, Rate: Rate{Bits: 1e9}}}, true},
		"ports of an account": {AddBlock{Target: Target{Account: "ann"}, Terms: Terms{Kind: Ports, Ports: smtp}}, true},
		"ports of an address": {AddBlock{Target: Target{Prefix: prefix("192.0.2.7/32")}, Terms: Terms{Kind: Ports, Ports: smtp}}, false},
	} {
		c.op.PublicOnly = true
		if got := FormatOf(c.op); got < endOf(publicOnlyForLimits) {
			t.Errorf("%s: format %d", name, got)
		}
		for _, format := range []uint32{7, endOf(publicOnlyForLimits)} {
			data, err := codec().Append(nil, &entry{format, Command{Time: time.Unix(1_700_000_000, 0), Actor: "token:a", Op: c.op}})
			if err != nil {
				t.Fatal(err)
			}
			results, err := NewStore().ApplyBatch([]Entry{{1, data}})
			if err != nil {
				t.Fatal(err)
			}
			if accepted := results[0].Err == nil; accepted != (c.valid && format == endOf(publicOnlyForLimits)) {
				t.Errorf("%s in format %d: %v", name, format, results[0].Err)
			}
		}
	}
}

func TestOlderFormatsHavePublicOnlyForLimitsOfVMsAndAccounts(t *testing.T) {
	log := newLog(NewStore())
	log.format = endOf(publicOnlyForLimits) - 1
	log.ok(t, DeclareVM{ID: "web", Owner: "ann"})
	for _, target := range []Target{{VM: "web"}, {Account: "ann"}} {
		log.ok(t, AddBlock{Target: target, Terms: Terms{Kind: Limit, Rate: Rate{Bits: 1e9}, PublicOnly: true}})
	}
	log.ok(t, onVM("web")) // the rule does not concern blocks without PublicOnly
}
