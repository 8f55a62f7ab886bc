package sense

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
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
	if ops := untidy(fleet.View(), time.Now().Add(2*quiet)); len(ops) != 1 {
		t.Errorf("the leader ends it with %v", ops)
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
			if peaks.rise([]smallFlood{{"vm", "syn_flood", percent}}) {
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
