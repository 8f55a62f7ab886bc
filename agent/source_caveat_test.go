package agent

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

func TestFlowsHaveTheCaveatsOfAntiSpoofing(t *testing.T) {
	own, second, forged := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("198.51.100.1")
	vm := &fsm.VM{ID: "web", NICs: []fsm.NIC{{Addresses: []netip.Addr{own, second}}}}
	passes := feature.Explainer{Explain: func(fsm.Direction, fsm.Packet) fsm.Explanation { return fsm.Explanation{Verdict: fsm.VerdictPass} }}
	asked := 0
	e := withAntiSpoofing(passes, vm, func(source netip.Addr) *restrict.Caveat {
		asked++
		if source == own || source == forged {
			return &restrict.Caveat{Text: "somebody has forged it"}
		}
		return nil
	})
	check := func(d fsm.Direction, source netip.Addr, want fsm.Verdict) {
		t.Helper()
		if got := e.Explain(d, fsm.Packet{Src: source}); got.Verdict != want {
			t.Errorf("%s from %s: %s (%s), want %s", d, source, got.Verdict, got.Why, want)
		}
	}
	check(fsm.Out, own, fsm.VerdictPass)
	check(fsm.Out, forged, fsm.VerdictUnknown)
	check(fsm.In, forged, fsm.VerdictPass)
	random := forged
	for range maxCheckedSources - 2 {
		random = random.Next()
		check(fsm.Out, random, fsm.VerdictPass)
	}
	check(fsm.Out, random.Next(), fsm.VerdictUnknown)
	check(fsm.Out, random, fsm.VerdictPass)
	check(fsm.Out, second, fsm.VerdictPass)
	if asked != maxCheckedSources {
		t.Errorf("anti-spoofing was asked %d times", asked)
	}
}
