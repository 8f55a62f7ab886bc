package enforce

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestExplainLetsProtectedSourcesPassAGate(t *testing.T) {
	f := newFleet(t)
	guest := netip.MustParseAddr("10.7.0.1")
	nics := []fsm.NIC{{MAC: hw(1), Tap: "tap1", Network: fsm.NetworkBridge, Addresses: []netip.Addr{guest}}}
	f.must(fsm.ObserveVM{ID: "vm1", Kind: "qemu", Node: "n1", Phase: fsm.PhaseRunning, NICs: nics, Epoch: 1})
	f.must(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	f.must(fsm.PutProtected{Prefix: netip.MustParsePrefix("192.0.2.0/25")})
	l := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{"vm1": nics})}
	for source, want := range map[string]fsm.Verdict{"192.0.2.1": fsm.VerdictPass, "192.0.2.200": fsm.VerdictLimit} {
		p := fsm.Packet{Src: netip.MustParseAddr(source), Dst: guest, Protocol: protocolTCP, DstPort: 443}
		if e := Explain(f.store.View(), l, p); e.Verdict != want {
			t.Errorf("from %s: %s, %s", source, e.Verdict, e.Why)
		}
	}
}
