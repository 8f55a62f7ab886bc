package sense

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// incidentCollector counts the fleet's open incidents at each scrape.
type incidentCollector struct {
	view func() *fsm.View
	desc *prometheus.Desc

	mu sync.Mutex
	// decoded has the labels of each incident at the last scrape, zero for those that have ended. Incidents are large, and few change.
	decoded map[*fsm.Object]incidentLabels
}

type incidentLabels struct{ kind, class string }

func newIncidentCollector(view func() *fsm.View) *incidentCollector {
	return &incidentCollector{view: view, desc: prometheus.NewDesc("palisade_incidents",
		"Open incidents in the whole fleet. The class is attack (on a VM), abuse (by a VM), quota, or unconfirmed (reported abuse).",
		[]string{"kind", "class"}, nil)}
}

// Describe implements prometheus.Collector.
func (c *incidentCollector) Describe(to chan<- *prometheus.Desc) { to <- c.desc }

// Collect implements prometheus.Collector.
func (c *incidentCollector) Collect(to chan<- prometheus.Metric) {
	for labels, n := range c.count() {
		to <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(n), labels.kind, labels.class)
	}
}

func (c *incidentCollector) count() map[incidentLabels]int {
	counts := map[incidentLabels]int{}
	for _, kind := range incident.AllKinds() { // each series exists before its first incident
		counts[labelsOf(kind.ID, true)] = 0
		counts[labelsOf(kind.ID, !incident.IsReport(kind.ID))] = 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	decoded := make(map[*fsm.Object]incidentLabels, len(c.decoded))
	for o := range c.view().Objects(incident.Object) {
		labels, known := c.decoded[o]
		if !known {
			if i, ok := shared.Incidents.Decode(o); ok && i.Ended == nil {
				labels = labelsOf(i.Kind, i.Founded())
			}
		}
		decoded[o] = labels
		if labels.kind != "" {
			counts[labels]++
		}
	}
	c.decoded = decoded
	return counts
}

func labelsOf(kind string, confirmed bool) incidentLabels {
	class := "attack"
	switch {
	case !confirmed:
		class = "unconfirmed"
	case incident.IsQuota(kind):
		class = "quota"
	case incident.KindOf(kind).FromVM:
		class = "abuse"
	}
	return incidentLabels{kind: kind, class: class}
}
