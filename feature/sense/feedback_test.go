package sense

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func watchOneVM(t *testing.T) *watched {
	t.Helper()
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	return w
}

// discards sets what blocks discard in each second.
func (w *watched) discards(list ...feature.Discarded) {
	rate := sumOf(list)
	rate.splitGated(list)
	w.detector.discarded["vm-1"] = rate
}

// TestNoResponseKeepsItsIncidentOpen: an outage of a busy site looks like a SYN flood. With any response, the incident must end once
// the server is back, unless there is a flood.
func TestNoResponseKeepsItsIncidentOpen(t *testing.T) {
	type drops = feature.Discarded
	syns := func(n, others uint64) count.Counts {
		return count.Counts{In: count.Direction{Packets: n + others, TCPNew: n}}
	}
	for name, c := range map[string]struct {
		passes count.Counts
		drops  drops
		goesOn bool
	}{
		"gate, visitors":       {website(200), drops{Kind: fsm.Gate, Direction: fsm.In, Packets: 9000, Sampled: true, ClientShare: 1}, false},
		"gate, other packets":  {website(200), drops{Kind: fsm.Gate, Direction: fsm.In, Packets: 9000, Sampled: true}, false},
		"gate, flood":          {website(3000), drops{Kind: fsm.Gate, Direction: fsm.In, Packets: 9000, Sampled: true, SYNFloodShare: 1}, true},
		"limit, visitors":      {syns(3000, 2000), drops{Kind: fsm.Limit, Direction: fsm.In, Packets: 15_000}, false},
		"limit both, visitors": {syns(3000, 2000), drops{Kind: fsm.Limit, Direction: fsm.Both, Packets: 60_000}, false},
		"limit, flood":         {syns(4900, 100), drops{Kind: fsm.Limit, Direction: fsm.In, Packets: 65_000}, true},
		"limit both, flood":    {syns(1000, 0), drops{Kind: fsm.Limit, Direction: fsm.Both, Packets: 65_000}, true},
		"drop, visitors":       {syns(0, 0), drops{Kind: fsm.Drop, Direction: fsm.Both, Packets: 21_000}, false},
		"drop out, visitors":   {syns(9000, 0), drops{Kind: fsm.Drop, Direction: fsm.Out, Packets: 9000}, false},
		"drop, flood":          {syns(0, 0), drops{Kind: fsm.Drop, Direction: fsm.In, Packets: 81_000}, true},
	} {
		w := watchOneVM(t)
		w.has(t, 30, website(3000))
		w.has(t, 5, syns(3000, 0))
		block := fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: c.drops.Kind}}
		if block.Kind != fsm.Gate {
			block.Direction = c.drops.Direction
		}
		if block.Kind == fsm.Limit {
			block.Rate.Packets = 5000
		}
		w.fleet.Apply(block)
		w.discards(c.drops)
		w.has(t, 90, c.passes)
		if got := summary(w.fleet); strings.Count(got, "syn_flood") != 1 || strings.Contains(got, "goes on") != c.goesOn {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestABlockMakesNoScanner: once a crawler is cut off, none of its usual connections is answered.
func TestABlockMakesNoScanner(t *testing.T) {
	unanswered := func(n uint64) count.Direction {
		return count.Direction{Packets: n, TCPNew: n, Targets: n, Unanswered: n}
	}
	for tries, goesOn := range map[uint64]bool{400: false, 900: true} {
		w := watchOneVM(t)
		w.sends(t, 30, count.Direction{Packets: 4000, TCPNew: 400, Targets: 400})
		w.sends(t, 5, unanswered(900))
		w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Drop}})
		w.sends(t, 90, unanswered(tries))
		if got := summary(w.fleet); !strings.Contains(got, "scan") || strings.Contains(got, "goes on") != goesOn {
			t.Errorf("%d connections a second: %s", tries, got)
		}
	}
}

// Billing's address may be stale or mistyped, so a block on it does not explain what the VM sends.
func TestABlockOnAReportedAddressHidesNoScanner(t *testing.T) {
	w, address := watchOneVM(t), netip.MustParsePrefix("198.51.100.7/32")
	reported := []fsm.Assignment{{Prefix: address, Use: fsm.UseOnNIC}}
	w.fleet.Apply(fsm.AssignAddresses{ID: "vm-1", Source: fsm.SourceBilling, Assignments: reported})
	w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: address}})
	w.sends(t, 30, count.Direction{Packets: 4000, TCPNew: 400, Targets: 400})
	w.sends(t, 90, count.Direction{Packets: 400, TCPNew: 400, Targets: 400, Unanswered: 400})
	if got := summary(w.fleet); !strings.Contains(got, "scan on n1, goes on") {
		t.Errorf("incidents: %q", got)
	}
}

func TestAFloodAtTheGateOfABusySiteIsAnIncident(t *testing.T) {
	w := watchOneVM(t)
	w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	w.discards(feature.Discarded{Kind: fsm.Gate, Direction: fsm.In, Packets: 9000, Sampled: true, SYNFloodShare: 1})
	w.has(t, 5, website(1000))
	if got := summary(w.fleet); !strings.HasPrefix(got, "syn_flood on n1, goes on") {
		t.Errorf("incidents: %q", got)
	}
}

func TestFloodsDoNotBecomeTheUsualLoad(t *testing.T) {
	w := watchOneVM(t)
	var published usage.Load
	take := func(s *feature.Samples) {
		for _, load := range usage.Loads(s) {
			published = load
		}
	}
	w.detector.node.Publish = take
	after := func(what string, seconds int, rate, least, most uint64) {
		t.Helper()
		w.has(t, seconds, count.Counts{In: count.Direction{Packets: rate, UDP: rate}})
		if published.Datagrams < least || published.Datagrams > most {
			t.Errorf("after %s, the usual load is %+v", what, published)
		}
	}
	after("the start", 20, 500, 490, 500)
	after("an incident", 60, 200_000, 490, 500)
	after("a quiet time", detect.LearnSteps+60, 10, 490, 500)
	after("growth", 20, 900, 890, 900)
	after("a flood below the thresholds", 300, 18_000, 900, 1200)
	w.discards(feature.Discarded{Kind: fsm.Gate, Direction: fsm.In, Packets: 16_000})
	after("a flood at a gate", 300, 2000, 900, 1200)

	home := watch(w.fleet, "n2", w.end).detector
	home.node.Publish, published = take, usage.Load{}
	home.TakeLoads(t.Context(), w.detector.loadsOf([]string{"vm-1"}))
	if published.Datagrams < 900 {
		t.Errorf("the home node has %+v", published)
	}
	known := w.detector.usual()
	w = watchOneVM(t)
	w.detector.node.Publish, published = take, usage.Load{}
	w.detector.addUsual(&known[0])
	after("a migration", 30, 18_000, 900, 1250)
}
