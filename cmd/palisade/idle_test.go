package main

import (
	"iter"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestUnusedFeaturesDoNotWakeTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet, metrics := apitest.New(t), prometheus.NewRegistry()
		monitor := reconcile.NewMonitor(metrics)
		node := featuretest.Node(fleet, feature.Node{
			DataDir: t.TempDir(),
			Leaderless: func(uint64, time.Duration) iter.Seq2[time.Time, time.Time] {
				return maps.All(map[time.Time]time.Time{})
			},
		})
		for _, f := range features() {
			for _, l := range f.New(node).Leading {
				wait.Background(t, monitor.Observe(f.Name, l))
			}
		}
		roundsAfter := func(span time.Duration) map[string]float64 {
			time.Sleep(span)
			synctest.Wait()
			families, err := metrics.Gather()
			if err != nil {
				t.Fatal(err)
			}
			rounds := map[string]float64{}
			for _, series := range families[0].GetMetric() {
				labels := series.GetLabel() // feature, loop, result
				rounds[labels[0].GetValue()+": "+labels[1].GetValue()] += series.GetCounter().GetValue()
			}
			return rounds
		}
		before := roundsAfter(90 * time.Minute) // each loop has one first round, some after an hour
		fleet.Apply(fsmtest.PutObject("unrelated", "a", struct{}{}, 0))
		woken := roundsAfter(2 * time.Hour)
		maps.DeleteFunc(woken, func(name string, rounds float64) bool { return rounds == before[name] })
		alwaysInUse := []string{"sense: spread", "timeline: trouble of nodes"} // they read the nodes' reports
		if got := slices.Sorted(maps.Keys(woken)); !slices.Equal(got, alwaysInUse) {
			t.Errorf("the loops %q have run in an empty fleet, want only %q", got, alwaysInUse)
		}
	})
}
