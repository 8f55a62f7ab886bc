package upgrade

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestTheUpgradeNamesTheFiltersWhoseMeaningChanges(t *testing.T) {
	f := apitest.NewUpgraded(t, 18)
	f.Apply(fsm.FinishUpgrade{Format: 18})
	if got := show(f.View()).Body.Changes; len(got) > 0 {
		t.Errorf("without filters: %q", got)
	}
	allow := func(target fsm.Target, port uint16, senders string) {
		f.Apply(fsm.AddBlock{Target: target, Terms: fsm.Terms{
			Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: port, Last: port}},
			ExceptFrom: &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(senders)}},
		}})
	}
	for _, vm := range []string{"narrows", "widens", "twice"} {
		f.Apply(fsm.DeclareVM{ID: vm, Owner: "ann"})
	}
	allow(fsm.Target{ToAccount: "ann"}, 22, "198.51.100.0/24")
	allow(fsm.Target{ToVM: "narrows"}, 22, "198.51.100.0/25")
	allow(fsm.Target{ToVM: "widens"}, 22, "198.51.0.0/16")
	allow(fsm.Target{ToVM: "twice"}, 80, "198.51.100.0/24")
	allow(fsm.Target{ToVM: "twice"}, 80, "203.0.113.0/24")
	got, want := show(f.View()).Body.Changes, []string{"filter b3 ", "filter b4 ", "filter b5 ", "nodes and gateways"}
	for _, part := range want {
		if len(got) != len(want) || !strings.Contains(strings.Join(got, "\n"), part) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	f.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	if got := show(f.View()).Body.Changes; len(got) > 0 {
		t.Errorf("when it is final: %q", got)
	}
}
