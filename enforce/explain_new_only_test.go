package enforce

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestAListStopsOnlyNewConnections(t *testing.T) {
	f := newFleet(t)
	listed, other := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("198.51.100.1")
	f.must(fsm.BeginList{Upload: "u", Name: "feed"})
	f.must(fsm.AddListChunk{Upload: "u", Prefixes: packList([]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")})})
	f.must(fsm.CommitList{Upload: "u"})
	f.must(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Terms: fsm.Terms{NewOnly: true}})
	const pass, drop, gre, sctp = fsm.VerdictPass, fsm.VerdictDrop, 47, 132
	for p, want := range map[fsm.Packet]fsm.Verdict{
		{}:                                     drop,
		{Reply: true}:                          pass,
		{Protocol: protocolTCP, DstPort: 8080}: drop,
		{Protocol: protocolTCP, Reply: true}:   pass,
		{Protocol: protocolTCP, DstPort: 1024, Reply: true}: pass,
		{Protocol: protocolTCP, DstPort: 800, Reply: true}:  drop,
		{Protocol: protocolUDP, Reply: true}:                pass,
		{Protocol: protocolUDP, DstPort: 53}:                drop,
		{Protocol: protocolUDP, DstPort: 5060}:              pass,
		{Protocol: protocolUDP, DstPort: 123}:               drop,
		{Protocol: protocolUDP, SrcPort: 123, DstPort: 123}: pass,
		{Protocol: protocolICMP}:                            drop,
		{Protocol: protocolICMP, Reply: true}:               pass,
		{Protocol: gre}:                                     pass,
		{Protocol: sctp, Reply: true}:                       drop,
	} {
		p.Src, p.Dst = listed, other
		if e := Explain(f.store.View(), Local{}, p); e.Verdict != want || len(e.Holds) != 1 {
			t.Errorf("%+v: %s, %s", p, e.Verdict, e.Why)
		}
		p.Src, p.Dst = other, listed
		if e := Explain(f.store.View(), Local{}, p); e.Verdict != pass {
			t.Errorf("%+v: %s, %s", p, e.Verdict, e.Why)
		}
	}
	countedFor := func(d fsm.Direction) []string {
		return slices.Collect(CompileLists(f.store.View(), Local{}).Blocking(listed, d))
	}
	if from, to := countedFor(fsm.Out), countedFor(fsm.In); !slices.Equal(from, []string{"b1"}) || len(to) > 0 {
		t.Errorf("drops count for %v and %v", from, to)
	}

	// A full block wins, and gets the drops.
	f.must(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	for _, reply := range []bool{false, true} {
		if e := Explain(f.store.View(), Local{}, fsm.Packet{Src: listed, Reply: reply}); e.Verdict != drop || e.Holds[0].Block != "b2" {
			t.Errorf("with a full block: %+v", e)
		}
	}
	if got := countedFor(fsm.Out); !slices.Equal(got, []string{"b2"}) {
		t.Errorf("drops count for %v", got)
	}
}
