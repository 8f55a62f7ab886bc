package metering

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// newPublicBed has one node, for which all addresses of the test network are public.
func newPublicBed(t *testing.T) *bed {
	t.Helper()
	b := newBed(t)
	b.nodes["n2"].Meter = nil
	for _, prefix := range []string{"10.0.0.0/8", "fd00::/8"} {
		b.fleet.Apply(fsm.Network{Prefix: netip.MustParsePrefix(prefix), Shared: true}.Put())
	}
	return b
}

func TestBlocksOfPublicTrafficSpareControlPacketsAndBoundMergedOnes(t *testing.T) {
	b := newPublicBed(t)
	b.run("web", "n1", "alice", bridged())
	web := fsm.Target{VM: "web"}
	icmp := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 1}, {Protocol: 58}}, PublicOnly: true}
	closed := b.fleet.Apply(fsm.AddBlock{Target: web, Terms: icmp}).Block
	b.reconcile()
	b.CheckPings(t, "ICMP closed", b.Blocked)
	b.CheckTooBig(t, "ICMP closed", b.Blocked)
	b.CheckNeighbours(t, "ICMP closed")

	b.fleet.Apply(fsm.LiftBlock{ID: closed.ID})
	b.fleet.Apply(fsm.AddBlock{Target: web, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 20}, PublicOnly: true}})
	b.reconcile()
	b.CheckMerged(t, "limited", b.Blocked, b.Outside, 20)
	b.CheckNeighbours(t, "limited")
	b.CheckTooBig(t, "limited", b.Blocked)
	b.Host.NS.ReloadRuleset()
}
