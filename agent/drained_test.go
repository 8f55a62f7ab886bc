package agent

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestMetricsOfDrainedNodes(t *testing.T) {
	state, reg := apitest.NewUpgraded(t, fsm.Format), prometheus.NewRegistry()
	members := []fsm.Member{{ID: "n2", Self: true, Alive: true}, {ID: "n3", Alive: true}, {ID: "n4"}, {ID: "n5"}}
	for _, m := range members {
		state.Admit(m.ID)
	}
	registerDrained(reg, state.View, func() []fsm.Member { return members })
	for i, want := range [][2]float64{{1, 0}, {1, 0}, {1, 1}} {
		state.Apply(fsm.DrainNode{ID: members[i].ID})
		all, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for j, value := range want {
			if all[j].GetMetric()[0].GetGauge().GetValue() != value {
				t.Errorf("after the drain of %s: %v, want %v", members[i].ID, all[j], value)
			}
		}
	}
}
