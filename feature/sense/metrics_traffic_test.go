package sense

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/feature/sense/count"
)

func TestTheTrafficMetricOutlastsItsVMs(t *testing.T) {
	n := newNode()
	n.guests["a"], n.guests["b"] = []string{"tap0"}, []string{"tap1"}
	n.pass(map[string]uint64{"tap0": 1_000_000, "tap1": 1_000_000}) // before the agent started
	received := n.counts["tap0"]
	received.In = count.Direction{Bytes: 500, Packets: 5}
	n.counts["tap0"] = received
	n.pass(map[string]uint64{"tap0": 100, "tap1": 20})
	delete(n.guests, "a")
	n.pass(map[string]uint64{"tap1": 3})

	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(newTrafficCollector(n.sampler))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			got[family.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetCounter().GetValue()
		}
	}
	want := map[string]float64{
		"palisade_traffic_bytes_total in": 500, "palisade_traffic_bytes_total out": 123,
		"palisade_traffic_packets_total in": 5, "palisade_traffic_packets_total out": 3,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
