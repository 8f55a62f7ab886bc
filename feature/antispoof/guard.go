package antispoof

import (
	"context"
	"log/slog"
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/internal/restrict"
)

// guard has the tables of anti-spoofing, and reports on them.
type guard struct {
	log                      *slog.Logger
	tables                   *restrict.Restriction[terms]
	vms, partly              prometheus.Gauge
	packets, bytes, failures prometheus.Counter
	readings                 map[string]enforce.Counter // only for count: the last counters by card; nil before the first reading

	mu      sync.Mutex                 // guards below
	bound   map[string]binding         // of the VMs here, as the kernel has them
	dropped map[string]enforce.Counter // by VM, since the agent started
}

func newGuard(n feature.Node) *guard {
	to := promauto.With(n.Metrics)
	g := &guard{
		log: n.Log, dropped: map[string]enforce.Counter{},
		vms: to.NewGauge(prometheus.GaugeOpts{Name: "palisade_source_guard_vms",
			Help: "VMs on this node that can only use their registered addresses."}),
		partly: to.NewGauge(prometheus.GaugeOpts{Name: "palisade_source_guard_incomplete_vms",
			Help: "VMs on this node whose addresses are not known well enough to restrict them completely."}),
		packets: to.NewCounter(prometheus.CounterOpts{Name: "palisade_source_guard_dropped_packets_total",
			Help: "Packets of VMs that anti-spoofing dropped on this node since the agent was started."}),
		bytes: to.NewCounter(prometheus.CounterOpts{Name: "palisade_source_guard_dropped_bytes_total",
			Help: "Bytes of the packets that anti-spoofing dropped."}),
		failures: to.NewCounter(prometheus.CounterOpts{Name: "palisade_source_guard_failures_total",
			Help: "Changes of the anti-spoofing rules in the kernel that failed and were repeated."}),
	}
	g.tables = restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "source", Label: "sources", Title: "anti-spoofing"},
		Decide: decide, Render: render, Around: g.around, Count: g.count,
	})
	to.NewGaugeFunc(prometheus.GaugeOpts{Name: "palisade_source_guard_enforced_index",
		Help: "Log index whose anti-spoofing rules are in the kernel."}, func() float64 { return float64(g.tables.Status().Index) })
	return g
}

func (g *guard) around(_ context.Context, _ *plan, write func() error) error {
	if err := write(); err != nil {
		g.failures.Inc()
		return err
	}
	g.publish(g.tables.Plan())
	return nil
}

// publish makes the new bindings visible to Report and the metrics.
func (g *guard) publish(p *plan) {
	g.mu.Lock()
	defer g.mu.Unlock()
	bound, restricted, partly := map[string]binding{}, 0, 0
	for _, m := range p.Measures {
		if !p.Guests[m.VM].Here || p.Booting {
			continue
		}
		b := bind(p, &m)
		bound[m.VM] = b
		if len(b.cards) > 0 {
			restricted++
		}
		if b.why != "" {
			partly++
		}
		if b.why != "" && b.why != g.bound[m.VM].why {
			g.log.Warn("a VM can't be restricted to its addresses completely", "vm", m.VM, "why", b.why)
		}
	}
	g.bound = bound
	g.vms.Set(float64(restricted))
	g.partly.Set(float64(partly))
	maps.DeleteFunc(g.dropped, func(id string, _ enforce.Counter) bool { return !p.Guests[id].Here })
}

func (g *guard) count(ctx context.Context) {
	now, err := g.tables.Counters(ctx, droppedSet)
	if err != nil {
		if ctx.Err() == nil {
			g.log.Warn("can't read what anti-spoofing has dropped", "err", err)
		}
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, b := range g.bound {
		for _, c := range b.cards {
			if g.readings == nil {
				continue // the counters may include packets from before this start of the agent
			}
			more := now[c.Element].Since(g.readings[c.Element])
			g.dropped[id] = g.dropped[id].Plus(more)
			g.packets.Add(float64(more.Packets))
			g.bytes.Add(float64(more.Bytes))
		}
	}
	g.readings = now
}

// Report returns how this node restricts a VM; nil if the VM should not be restricted here.
func (g *guard) Report(_ context.Context, vm string) *Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, ok := g.bound[vm]
	if !ok {
		return nil
	}
	if why := g.tables.Broken(); why != "" {
		b = binding{why: why}
	}
	c := g.dropped[vm]
	return &Report{MACs: len(b.cards) > 0, Addresses: b.addresses, Why: b.why, Packets: c.Packets, Bytes: c.Bytes}
}
