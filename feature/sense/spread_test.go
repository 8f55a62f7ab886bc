package sense

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestAnAttackOnAWholeNetworkIsOneIncident: each of 40 VMs on two nodes gets 6 % of the threshold for SYN floods, so neither node has
// enough. Ten VMs of another network get as much.
func TestAnAttackOnAWholeNetworkIsOneIncident(t *testing.T) {
	fleet, nodes := apitest.New(t, "n2"), map[string]*detector{}
	flood := detect.Moment{Whole: true, Second: count.Counts{In: count.Direction{Packets: 120, TCPNew: 120, Unanswered: 120}}}
	for n, id := range []string{"n1", "n2"} {
		nodes[id] = newDetector(featuretest.Node(fleet, feature.Node{ID: id}), nil)
		topic, answer := askShares.By(nodes[id].Shares)
		fleet.Set(func() { fleet.Peers[id].Answers = map[string]fsm.Answerer{topic: answer} })
		fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format}})
		traffic := map[string]detect.Moment{}
		for i := range 25 {
			vm, address := fmt.Sprintf("vm-%d-%d", n, i), fmt.Sprintf("192.0.2.%d", 100*n+i+1)
			if i >= 20 {
				address = fmt.Sprintf("198.51.100.%d", 100*n+i)
			}
			fleet.RunVM(vm, vm, id, address)
			traffic[vm] = flood
		}
		nodes[id].look(time.Now(), true, traffic)
	}
	leader := &spread{node: nodes["n1"].node}
	for range 3 {
		if err := leader.round(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	all := newestFirst(fleet.View(), "")
	if len(all) != 1 || all[0].Kind != incident.Spread || all[0].Whom() != "192.0.2.0/24" || all[0].Peak != 240 {
		t.Fatalf("the incidents are %+v", all)
	}
	if got := shared.Victims(fleet.View(), all[0].ID); len(got) != 40 || all[0].VMs != 40 || all[0].Flood != "syn_flood" {
		t.Errorf("the incident is %+v, and names %v", all[0], got)
	}
	// A further VM is hit. That is written soon, although the incident is not due.
	fleet.RunVM("late", "late", "n1", "192.0.2.250")
	nodes["n1"].small = append(nodes["n1"].small, smallFlood{"late", "syn_flood", 5, 0})
	for _, c := range []struct {
		after  time.Duration
		writes int
	}{{0, 0}, {spreadEvery, 1}, {spreadEvery, 0}} {
		before := len(fleet.Proposals())
		leader.witnesses = []string{"n1"}
		if err := leader.round(t.Context(), time.Now().Add(c.after)); err != nil || len(fleet.Proposals())-before != c.writes {
			t.Errorf("after %v: %d writes, want %d; %v", c.after, len(fleet.Proposals())-before, c.writes, err)
		}
	}
	if got := shared.Victims(fleet.View(), all[0].ID); len(got) != 41 || got[40] != "late" {
		t.Errorf("with a further VM, the incident names %v", got)
	}
	if ops := untidy(fleet.View(), time.Now().Add(2*quiet)); len(ops) != 1 {
		t.Errorf("the leader ends it with %v", ops)
	}
}

func TestThousandsOfVictimsAreStoredAndDeleted(t *testing.T) {
	fleet := apitest.New(t)
	var vms []string
	add := func(n int) (writes, total int) {
		for range n {
			vms = append(vms, fmt.Sprintf("%036d", len(vms)))
		}
		ops, total := shared.AddVictims(fleet.View(), "i1", vms)
		for _, op := range ops {
			fleet.Apply(op)
		}
		return len(ops), total
	}
	add(3000)
	if writes, total := add(1); writes != 1 || total != 3001 {
		t.Errorf("one more VM takes %d writes, and makes %d", writes, total)
	}
	add(3000)
	if got := shared.Victims(fleet.View(), "i1"); !slices.Equal(got, vms[:shared.MaxVictims]) {
		t.Errorf("%d VMs are stored, or their order is wrong", len(got))
	}
	fleet.Apply(kindRecord.Put("i1", Record{}, nil))
	if ops := deleteOldVictims(fleet.View()); len(ops) != 0 {
		t.Errorf("%d pages of an open incident are deleted", len(ops))
	}
	fleet.Apply(kindRecord.Delete("i1", 0))
	fleet.Apply(fsm.Batch{Ops: untidy(fleet.View(), time.Now())})
	if got := shared.Victims(fleet.View(), "i1"); len(got) != 0 {
		t.Errorf("%d VMs outlive their incident", len(got))
	}
}

// TestGatesNeitherHideNorInflateASmallFlood: a gate admits 100 packets a second, and the VM sends a few datagrams of its own.
func TestGatesNeitherHideNorInflateASmallFlood(t *testing.T) {
	many := amount{packets: 3000}
	for name, c := range map[string]struct {
		in    count.Direction
		drops discarded
		want  string
	}{
		"UDP":        {count.Direction{Packets: 110, UDP: 100, ICMP: 10}, discarded{gated: many, sampled: many}, "udp_flood 3"},
		"ICMP":       {count.Direction{Packets: 105, UDP: 5, ICMP: 100}, discarded{gated: many, sampled: many}, "icmp_flood 31"},
		"reflection": {count.Direction{Packets: 100, Strays: 100}, discarded{gated: many, sampled: many}, "reflection 31"},
		"SYN": {
			count.Direction{Packets: 200, UDP: 100, TCPNew: 100, Unanswered: 100},
			discarded{gated: amount{packets: 1500}, sampled: amount{packets: 1500}, synFlood: amount{packets: 1500}}, "syn_flood 80",
		},
		"real clients": {count.Direction{Packets: 100, UDP: 100}, discarded{gated: many, sampled: many, clients: many}, ""},
		"it is over":   {count.Direction{Packets: 100, UDP: 100}, discarded{}, ""},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.2")
		fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
		d := newDetector(featuretest.Node(fleet, feature.Node{}), nil)
		d.discarded["vm-1"] = c.drops
		second := count.Counts{In: c.in, Out: count.Direction{Packets: 5, UDP: 5}}
		d.look(time.Now(), true, map[string]detect.Moment{"vm-1": {Whole: true, Second: second}})
		var floods []string
		for _, f := range d.small {
			floods = append(floods, fmt.Sprintf("%s %.0f", f.kind, f.percent))
		}
		if got := strings.Join(floods, ", "); got != c.want {
			t.Errorf("%s: the small floods are %q, want %q", name, got, c.want)
		}
	}
}

// TestAnAttackOnANetworkDoesNotWidenGates floods a new VM, which takes any load for its usual one, for 25 s before the incident begins.
func TestAnAttackOnANetworkDoesNotWidenGates(t *testing.T) {
	for _, own := range []uint64{0, 400} {
		w := watchOneVM(t)
		var published usage.Load
		w.detector.node.Publish = func(s *feature.Samples) {
			for _, load := range usage.Loads(s) {
				published = load
			}
		}
		flood := count.Counts{In: count.Direction{Packets: 5000, UDP: 5000}}
		w.has(t, 70, count.Counts{In: count.Direction{Packets: own, UDP: own}})
		w.has(t, 25, flood)
		if published.Datagrams < 4000 {
			t.Fatalf("the flood was not learned: %+v", published)
		}
		w.fleet.Apply(shared.Incidents.Put("i1", incident.Incident{Network: "192.0.2.0/24", Kind: incident.Spread}, nil))
		w.has(t, 100, flood)
		if published.Datagrams > own || published.Datagrams < own*9/10 {
			t.Errorf("with %d datagrams of its own, the usual load is %+v", own, published)
		}
	}
}

func TestOnlyARisingFloodIsReportedEarly(t *testing.T) {
	for name, c := range map[string]struct {
		percents []float64
		rises    []int // the steps
	}{
		"a flood begins":              {[]float64{0, 3, 3, 3, 3}, []int{2}},
		"a slow ramp":                 {[]float64{2, 3, 4, 5, 7, 9, 11, 11}, []int{1, 4, 7}},
		"single seconds":              {[]float64{9, 0, 30, 0, 9}, nil},
		"ordinary ups and downs":      {[]float64{5, 6, 2, 0, 8, 9, 0, 0, 7, 7}, []int{1}},
		"a flood on ordinary traffic": {[]float64{2, 2, 2, 9, 9, 9}, []int{1, 4}},
	} {
		peaks := recentPeaks{}
		var rises []int
		for step, percent := range c.percents {
			if peaks.rise([]smallFlood{{"vm", "syn_flood", percent, 0}}) {
				rises = append(rises, step)
			}
		}
		for range 600 {
			peaks.rise(nil)
		}
		if !slices.Equal(rises, c.rises) || len(peaks) != 0 {
			t.Errorf("%s: reports in the steps %v, want %v; %d peaks are never forgotten", name, rises, c.rises, len(peaks))
		}
	}
}
