package allvms

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestALimitOfAllVMsSparesControlPacketsAndBoundsMergedOnes(t *testing.T) {
	b := newBed(t)
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 20}}})
	b.reconcile()
	b.CheckMerged(t, "limited", b.Routed, b.Outside, 20)
	b.CheckNeighbours(t, "limited")
	b.CheckTooBig(t, "limited", b.Blocked)
	b.Host.NS.ReloadRuleset()
}

func TestClosedICMPOfAllVMsSparesTooBig(t *testing.T) {
	b := newBed(t)
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 1}}}})
	b.reconcile()
	b.CheckTooBigOver(t, "ICMP closed", b.Blocked, b.Blocked.V4)
}
