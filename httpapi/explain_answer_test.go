package httpapi

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestExplainAnswersFromThePacketsPath(t *testing.T) {
	f := newFleet(t, "n2", "n3", "n4")
	f.RunVM("vm-1", "web", "n1", "192.0.2.1", "2001:db8::1")
	f.RunVM("vm-2", "mail", "n2", "192.0.2.2", "10.0.0.5")
	f.RunVM("vm-3", "db", "n3", "192.0.2.3", "10.0.0.5")
	f.RunVM("vm-4", "lost", "n4", "192.0.2.4")
	f.RunVM("vm-5", "moved", "n3", "192.0.2.5")
	f.RunVM("vm-6", "six", "n3", "2001:db8::6")
	f.RunVM("vm-7", "tenant-a", "n1", "192.168.0.10")
	f.RunVM("vm-8", "tenant-b", "n2", "192.168.0.10")
	f.RunVM("vm-9", "tenant-c", "n3", "192.168.0.10")
	f.Apply(fsm.ObserveVM{ID: "vm-9", Name: "tenant-c", Kind: "netns", Node: "n3", Phase: fsm.PhaseStopped, Epoch: 1,
		NICs: []fsm.NIC{{MAC: apitest.MAC("vm-9"), Addresses: []netip.Addr{netip.MustParseAddr("192.168.0.10")}}}})
	f.Peers["n1"].Explains = &fsm.Explanation{Verdict: fsm.VerdictPass}
	f.Peers["n2"].Explains = &fsm.Explanation{Verdict: fsm.VerdictDrop}
	f.Peers["n3"].Explains = &fsm.Explanation{Verdict: fsm.VerdictPass}
	f.Peers["n4"].Down = true
	s := newServer(t, f, func(o *api.Options) {
		o.NeededBy = func(*fsm.View) map[string][]string { return map[string][]string{"n2": {"vm-5"}} }
	})
	for query, want := range map[string]string{
		"src=192.0.2.1&dst=203.0.113.9": "pass [n1]",
		"src=192.0.2.2&dst=203.0.113.9": "drop [n2]",
		"src=web&dst=192.0.2.2/32":      "drop [n1 n2]",
		"src=web&dst=2001:db8:1::9":     "pass [n1]",
		"src=web&dst=lost":              "unknown [n1 n4]",
		"src=lost&dst=mail":             "drop [n4 n2]",
		"dst=moved":                     "drop [n3 n2]",
		"dst=10.0.0.5":                  "unknown [n2 n3]", // either of two VMs
		"dst=203.0.113.9":               "unknown []",
		"src=web&dst=six":               "pass [n1 n3]",
		"dst=tenant-a":                  "pass [n1]",
		"dst=tenant-b":                  "drop [n2]",
		"src=web&dst=tenant-c":          "unknown [n1]",
		"dst=mail&node=n1":              "pass [n1]",
	} {
		if c := explained(t, s, query).Connections[0]; fmt.Sprint(c.Verdict, " ", c.Path) != want {
			t.Errorf("%s: %s %v (%s), want %s", query, c.Verdict, c.Path, c.Why, want)
		}
	}
	f.Set(func() { f.Peers["n2"].Explains = f.Peers["n1"].Explains })
	if c := explained(t, s, "dst=203.0.113.9").Connections[0]; c.Verdict != "pass" {
		t.Errorf("all nodes that answer agree, but the verdict is %s", c.Verdict)
	}
}

func TestExplainNamesClosedPorts(t *testing.T) {
	tcp := func(first, last uint16) fsm.PortRange { return fsm.PortRange{Protocol: 6, First: first, Last: last} }
	var many []fsm.PortRange
	for port := uint16(100); port < 200; port += 2 {
		many = append(many, tcp(port, port))
	}
	for _, c := range []struct {
		closed, exempt []fsm.PortRange
		query, want    string
	}{
		{[]fsm.PortRange{tcp(25, 25), tcp(465, 465)}, []fsm.PortRange{tcp(465, 465)}, "src=web", "[tcp/25] []"},
		{[]fsm.PortRange{tcp(25, 25)}, nil, "src=web&proto=udp", "[] []"},
		{[]fsm.PortRange{tcp(25, 25)}, nil, "src=web&port=80", "[] []"},
		{[]fsm.PortRange{tcp(25, 30)}, []fsm.PortRange{tcp(25, 25), tcp(28, 28)}, "src=web", "[tcp/26-27 tcp/29-30] []"},
		{many, []fsm.PortRange{tcp(100, 196)}, "src=web", "[tcp/198] []"},
		{[]fsm.PortRange{{Protocol: 1}, tcp(25, 25)}, nil, "dst=web", "[icmp] [icmp tcp/25]"}, // pings get no reply
		{[]fsm.PortRange{tcp(49_000, 51_000)}, nil, "dst=web", "[tcp] [tcp/49000-51000]"},
	} {
		f := newFleet(t)
		f.RunVM("vm-1", "web", "n1", "192.0.2.1")
		all := fsm.Target{AllVMs: true}
		var blocks []*fsm.Block
		for ports := range slices.Chunk(c.closed, 16) {
			terms := fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: ports}
			blocks = append(blocks, f.Apply(fsm.AddBlock{Target: all, Terms: terms}).Block)
		}
		if c.exempt != nil {
			f.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: fsm.Cause{On: all, Ports: c.exempt}})
		}
		f.Peers["n1"].OnAsk = func(q fsm.Query) {
			answer := &fsm.Explanation{Verdict: fsm.VerdictPass}
			if p := apitest.Asked(fsm.AskExplain, q); p != nil && p.Src == netip.MustParseAddr("192.0.2.1") {
				matches := func(r fsm.PortRange) bool {
					return r.Protocol == p.Protocol && (r.Last == 0 || r.First <= p.DstPort && p.DstPort <= r.Last)
				}
				for _, b := range blocks {
					drops := slices.ContainsFunc(b.Ports, matches) && !slices.ContainsFunc(c.exempt, matches)
					answer.Holds = append(answer.Holds, fsm.ExplainedBlock{Block: b.ID, Kind: fsm.Ports, Direction: fsm.Out, Treats: drops})
					if drops {
						answer.Verdict = fsm.VerdictDrop
					}
				}
			}
			f.Peers["n1"].Explains = answer
		}
		answers := explained(t, newServer(t, f), c.query).Connections
		if got := fmt.Sprint(answers[0].ClosedPorts, answers[1].ClosedPorts); got != c.want {
			t.Errorf("%s: closed are %s, want %s", c.query, got, c.want)
		}
	}
}

func TestExplainAsksForTheVMIfAPortIsClosedForAll(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.1")
	ports := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}, {Protocol: 1}}
	all := fsm.Target{AllVMs: true}
	block := f.Apply(fsm.AddBlock{Target: all, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: ports}}).Block.ID
	f.Apply(fsm.GrantExemption{Subject: fsm.Target{Prefix: mustPrefix(t, "203.0.113.25/32")}, From: fsm.Cause{On: all, Ports: ports[:1]}})
	f.Peers["n1"].Explains = &fsm.Explanation{Verdict: fsm.VerdictPass}
	s := newServer(t, f)
	for query, want := range map[string]string{
		"dst=203.0.113.9&port=25":    "unknown/pass",
		"src=203.0.113.9&port=25":    "pass/unknown",
		"dst=203.0.113.9&proto=icmp": "unknown/unknown",
		"dst=203.0.113.9&port=26":    "pass/pass",
		"dst=203.0.113.25&port=25":   "pass/pass",
		"dst=web&port=25":            "pass/pass",
	} {
		c := explained(t, s, query).Connections
		if got := c[0].Verdict + "/" + c[1].Verdict; got != want || c[0].Verdict == "unknown" && !strings.Contains(c[0].Why, block) {
			t.Errorf("%s: %s (%s), want %s", query, got, c[0].Why, want)
		}
	}
}
