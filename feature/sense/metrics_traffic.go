package sense

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/feature/sense/count"
)

// trafficCollector exports the traffic of all VMs on this node together.
type trafficCollector struct {
	sampler        *sampler
	bytes, packets *prometheus.Desc
}

func newTrafficCollector(s *sampler) *trafficCollector {
	labels := []string{"direction"}
	return &trafficCollector{
		sampler: s,
		bytes:   prometheus.NewDesc("palisade_traffic_bytes_total", "Bytes to (in) and from (out) the VMs on this node.", labels, nil),
		packets: prometheus.NewDesc("palisade_traffic_packets_total", "Packets to (in) and from (out) the VMs on this node.", labels, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *trafficCollector) Describe(to chan<- *prometheus.Desc) {
	to <- c.bytes
	to <- c.packets
}

// Collect implements prometheus.Collector.
func (c *trafficCollector) Collect(to chan<- prometheus.Metric) {
	c.sampler.mu.Lock()
	total := c.sampler.total
	c.sampler.mu.Unlock()
	for direction, sum := range map[string]count.Direction{"in": total.In, "out": total.Out} {
		to <- prometheus.MustNewConstMetric(c.bytes, prometheus.CounterValue, float64(sum.Bytes), direction)
		to <- prometheus.MustNewConstMetric(c.packets, prometheus.CounterValue, float64(sum.Packets), direction)
	}
}
