package antispoof

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// antiSpoofer has the tables of anti-spoofing, and reports on them.
type antiSpoofer struct {
	node                     string
	view                     func() *fsm.View
	log                      *slog.Logger
	tables                   *restrict.Enforcer[terms]
	vms, partly              prometheus.Gauge
	packets, bytes, failures prometheus.Counter
	readings                 readings // only for count: the last counters; nil before the first reading

	mu        sync.Mutex          // guards below
	bound     map[string]binding  // of the VMs here, as the kernel has them
	histories map[string]*history // by VM; each one in bound has one
}

func newAntiSpoofer(n feature.Node) *antiSpoofer {
	to := promauto.With(n.Metrics)
	g := &antiSpoofer{
		node: n.ID, view: n.View, log: n.Log, histories: map[string]*history{},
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
		Decide: decide, Share: sharePrivateSources, Render: render, Around: g.around, Count: g.count, Outdated: grantsChanged,
		Reads: func(_ *restrict.State, o *fsm.Object) bool { return o.Kind == kindGrants.Name() },
	})
	to.NewGaugeFunc(prometheus.GaugeOpts{Name: "palisade_source_guard_enforced_index",
		Help: "Log index whose anti-spoofing rules are in the kernel."}, func() float64 { return float64(g.tables.Status().Index) })
	return g
}

func (g *antiSpoofer) around(ctx context.Context, _ *plan, write func() error) error {
	if err := write(); err != nil {
		g.failures.Inc()
		return err
	}
	if len(g.bound) > 0 || g.tables.Status().Active {
		g.count(ctx) // packets so far belong to the old bindings: a tap or a VM may just have passed to another customer
	}
	g.publish(g.tables.Plan())
	return nil
}

// publish makes the new bindings visible to Report and the metrics.
func (g *antiSpoofer) publish(p *plan) {
	g.mu.Lock()
	defer g.mu.Unlock()
	bound, restricted, partly := bindings(p), 0, 0
	maps.DeleteFunc(bound, func(id string, _ binding) bool { return !p.Guests[id].Here || p.Booting })
	for id, b := range bound {
		g.openHistory(p, id)
		if b.reportOnly {
			continue
		}
		if len(b.nics) > 0 {
			restricted++
		}
		if b.why != "" {
			partly++
		}
		if b.why != "" && b.why != g.bound[id].why {
			g.log.Warn("a VM can't be restricted to its addresses completely", "vm", id, "why", b.why)
		}
	}
	g.bound = bound
	g.vms.Set(float64(restricted))
	g.partly.Set(float64(partly))
	maps.DeleteFunc(g.histories, func(id string, _ *history) bool { return !p.Guests[id].Here })
}

// openHistory gives a VM an empty history, unless it has one of its present customer.
func (g *antiSpoofer) openHistory(p *plan, id string) {
	var current tenancy
	if p.View != nil {
		if vm, known := p.View.VM(id); known {
			current = tenancyOf(vm)
		}
	}
	if h := g.histories[id]; h == nil || h.tenancy != current {
		g.histories[id] = &history{tenancy: current, since: p.Now}
	}
}

// Report returns how this node restricts a VM; nil if the VM should not be checked here.
func (g *antiSpoofer) Report(_ context.Context, vm string) *nodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, ok := g.bound[vm]
	if !ok {
		return nil
	}
	h := g.histories[vm]
	r := &nodeReport{
		Report: Report{Why: b.why, Packets: h.dropped.Packets, Bytes: h.dropped.Bytes},
		Since:  h.since, Reported: wire.Counters{Packets: h.reported.Packets, Bytes: h.reported.Bytes}, Sources: h.list(&b, time.Now()),
	}
	if r.Why == "" && b.private != nil {
		r.Why = whyPrivatePass
	}
	if why := g.tables.Broken(); why != "" {
		r.Why = why
	} else if !b.reportOnly {
		r.MACs, r.Addresses = len(b.nics) > 0, b.addresses
	}
	return r
}

// suspendedGrants names the VMs here that may not use an allowed MAC address, "" if there are none.
func (g *antiSpoofer) suspendedGrants(time.Time) string {
	var all []string
	for _, m := range g.tables.Plan().Measures {
		for _, why := range m.Terms.Suspended {
			all = append(all, "an allowed MAC address of VM "+m.VM+" is suspended, because "+why)
		}
	}
	return text.FirstFew(all, 3, "; ")
}
