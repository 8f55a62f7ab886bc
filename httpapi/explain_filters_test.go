package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// withFilters returns a fleet in which only the office reaches port 22 of web (b1), and mail keeps a visitor out (b2).
func withFilters(t *testing.T) (*apitest.Fleet, *Server) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.1")
	f.RunVM("vm-2", "mail", "n1", "192.0.2.2")
	f.RunVM("vm-3", "neighbour", "n1", "192.0.2.3")
	senders := func(texts ...string) *fsm.Senders {
		all := &fsm.Senders{}
		for _, text := range texts {
			all.Prefixes = append(all.Prefixes, netip.MustParsePrefix(text))
		}
		return all
	}
	f.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "vm-1"},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}, ExceptFrom: senders("198.51.100.0/24")}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "vm-2"}, Terms: fsm.Terms{From: senders("203.0.113.7/32", "192.0.2.3/32")}})
	local := enforce.Local{Node: "n1"}
	for vm := range f.View().VMs("") {
		local.NICs = local.NICs.With(vm.ID, vm.NICs)
	}
	topic, answer := fsm.AskExplain.By(func(_ context.Context, p fsm.Packet) *fsm.Explanation {
		return new(enforce.Explain(f.View(), local, p))
	})
	f.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer}
	return f, newServer(t, f)
}

func TestExplainSaysWhenFiltersDependOnTheOpenEnd(t *testing.T) {
	_, s := withFilters(t)
	const office = "filter b1 of VM web: tcp/22 "
	const visitor = "filter b2 of VM mail: "
	for _, c := range []struct{ query, verdict, dependsOn, except string }{
		{"dst=web&port=22", "unknown", office, ""},
		{"dst=web", "unknown", office, ""},
		{"dst=web&port=80", "pass", "", ""},
		{"dst=web&proto=udp", "pass", "", ""},
		{"src=web&port=22", "pass", "", ""},
		{"dst=mail&port=80", "unknown", visitor, ""},
		{"src=mail&port=80", "unknown", visitor, ""}, // the replies
		{"src=198.51.100.9&dst=web&port=22", "pass", "", ""},
		{"src=203.0.113.9&dst=web&port=22", "drop", "", ""},
		{"src=203.0.113.7", "pass", "", visitor},
		{"dst=203.0.113.7", "pass", "", visitor},
		{"src=203.0.113.9", "pass", "", ""},
		{"src=203.0.113.9&port=22", "pass", "", office},
		{"src=198.51.100.9&port=22", "pass", "", ""},
	} {
		got := explained(t, s, c.query).Connections[0]
		is := func(texts []string, want string) bool {
			return len(texts) == 0 && want == "" || len(texts) == 1 && want != "" && strings.HasPrefix(texts[0], want)
		}
		if got.Verdict != c.verdict || !is(got.DependsOnSender, c.dependsOn) || !is(got.Except, c.except) {
			t.Errorf("%s: %s, depends on %q, except %q; want %+v", c.query, got.Verdict, got.DependsOnSender, got.Except, c)
		}
	}
	if n := explained(t, s, "dst=web&port=22").Nodes[0]; n.Verdict != "unknown" {
		t.Errorf("the node says %s (%s)", n.Verdict, n.Why)
	}
}

func TestACutOffVMDependsOnNoSender(t *testing.T) {
	f, s := withFilters(t)
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	if c := explained(t, s, "dst=web&port=22").Connections[0]; c.Verdict != "drop" || len(c.DependsOnSender) > 0 {
		t.Errorf("%s, depends on %q", c.Verdict, c.DependsOnSender)
	}
}

func TestAnAddressThatAFilterKeepsOutIsNotOnline(t *testing.T) {
	f, s := withFilters(t)
	verdict := func(query string) string {
		var r wire.Restriction
		if err := json.Unmarshal(answered(t, s.do(t, request{path: "/v1/restriction?" + query})), &r); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(r.Verdict, " ", r.Level, " ", len(r.KeptOutBy), " ", len(r.By))
	}
	for query, want := range map[string]string{
		"address=203.0.113.7":  "restricted partial 1 0",
		"address=203.0.113.8":  "online none 0 0",
		"address=198.51.100.9": "online none 0 0",
		"vm=neighbour":         "online none 0 0", // no customer is restricted by another's filter
	} {
		if got := verdict(query); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	if r := explained(t, s, "vm=neighbour").Restriction; len(r.KeptOutBy) != 1 || r.KeptOutBy[0].VMName != "mail" {
		t.Errorf("explain says that the neighbour is kept out by %+v", r.KeptOutBy)
	}
	f.Apply(fsm.LiftBlock{ID: "b2"})
	if got := verdict("address=203.0.113.7"); got != "online none 0 0" {
		t.Errorf("after the lift: %s", got)
	}
}

func TestOnlyTheNodeOfAFiltersVMMakesItsSenderUncertain(t *testing.T) {
	for node, want := range map[string]wire.Verdict{"n1": wire.VerdictRestricted, "n2": wire.VerdictUncertain} {
		f := newFleet(t, "n2")
		f.RunVM("vm-1", "web", node, "192.0.2.1")
		f.Set(func() { f.Peers["n2"].Alive, f.Peers["n2"].Down = false, true })
		visitor := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
		f.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "vm-1"}, Terms: fsm.Terms{From: visitor}})
		r := decode[wire.Restriction](t, newServer(t, f).do(t, request{path: "/v1/restriction?address=203.0.113.7"}), 200)
		if r.Verdict != want {
			t.Errorf("with the VM on %s: %s, want %s", node, r.Verdict, want)
		}
	}
}

func TestAFilterDoesNotHideAGate(t *testing.T) {
	f, s := withFilters(t)
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-2"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	n := explained(t, s, "dst=mail&port=80").Nodes[0]
	if !strings.Contains(n.Why, "filter b2; all others meet block b3") || n.Holds[0].DependsOnSender || !n.Holds[1].DependsOnSender {
		t.Errorf("%s: %+v", n.Why, n.Holds)
	}
}
