package gate

import (
	"context"
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

// forgetAfter is how long the demand of a VM without a gate is kept after feature/sense has last reported it.
const forgetAfter = time.Minute

// demand is what this node knows about the clients of a VM.
type demand struct {
	usual    usage.Load
	updated  time.Time
	widening widening

	total  reading
	readAt time.Time // zero unless total has all counters
	latest reading   // the growth of total in the last second
}

// demandOf returns the demand of a VM. The caller holds mu.
func (g *gates) demandOf(vm string) *demand {
	if g.demands[vm] == nil {
		g.demands[vm] = &demand{}
	}
	g.demands[vm].updated = g.clock()
	return g.demands[vm]
}

// restoreDemands takes over the rates of the saved gates once, so that a restart of the agent narrows none. The caller holds mu.
func (g *gates) restoreDemands() {
	if g.restored {
		return
	}
	g.restored = true
	for _, m := range g.Recorded() {
		if m.Terms.Rate == 0 {
			continue
		}
		d := g.demandOf(m.VM)
		d.widening.rate = m.Terms.Widened
		if d.usual == (usage.Load{}) {
			d.usual = m.Terms.Usual
		}
	}
}

// takeLoads implements feature.Parts.Samples. It ignores small changes, because each one rewrites the rules.
func (g *gates) takeLoads(s *feature.Samples) {
	g.mu.Lock()
	defer g.mu.Unlock()
	differ := func(a, b uint64) bool { return max(a, b)-min(a, b) > max(a, b, fsm.DefaultGateRate)/10 }
	for vm, load := range usage.Loads(s) {
		d := g.demandOf(vm)
		if differ(d.usual.Connections, load.Connections) || differ(d.usual.Datagrams, load.Datagrams) || differ(d.usual.Packets, load.Packets) {
			d.usual = load
		}
	}
}

// gated returns the terms of a gate for each VM that has one.
func (g *gates) gated() map[string]terms {
	all := map[string]terms{}
	for _, m := range g.Plan().Measures {
		if m.Terms.Rate > 0 {
			all[m.VM] = m.Terms
		}
	}
	return all
}

// adapt reads the counters of the gates, and has their rules rewritten if a demand has changed. It is called once a second.
func (g *gates) adapt(ctx context.Context) {
	gated := g.gated()
	for vm, inForce := range gated {
		g.mu.Lock()
		d := g.demandOf(vm)
		next := *d
		g.mu.Unlock()
		if err := g.observe(ctx, vm, &next); err != nil {
			continue // the gate keeps its rates; the check of the tables reports a kernel that can't be read
		}
		g.mu.Lock()
		next.usual = d.usual // takeLoads may have changed it
		*d = next
		g.mu.Unlock()
		if next.usual != inForce.Usual || next.widening.rate != inForce.Widened {
			g.Refresh()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.demands, func(_ string, d *demand) bool { return g.clock().Sub(d.updated) > forgetAfter })
	for vm, d := range g.demands {
		if _, found := gated[vm]; !found {
			*d = demand{usual: d.usual, updated: d.updated}
		}
	}
}

// observe updates a demand from the counters of the VM's gate. For a gate that has nothing to do, it reads only one of them.
func (g *gates) observe(ctx context.Context, vm string, d *demand) error {
	dropped, err := g.Dropped(ctx, "gate"+suffix(vm))
	if err != nil {
		return err
	}
	now, total := g.clock(), reading{dropped: float64(dropped.Packets)}
	if total.dropped == d.total.dropped && d.widening.rate == 0 {
		d.readAt, d.latest = time.Time{}, reading{}
		return nil
	}
	for set, into := range map[string][2]*float64{
		countRefused: {&total.syn.refused, &total.udp.refused}, countSampled: {&total.syn.sampled, &total.udp.sampled},
		countServed: {&total.syn.served, &total.udp.served}, countCompleted: {&total.syn.completed, &total.udp.completed},
	} {
		counters, err := g.Counters(ctx, set+suffix(vm))
		if err != nil {
			return err
		}
		*into[0], *into[1] = float64(counters[keyTCP].Packets), float64(counters[keyUDP].Packets)
	}
	if !d.readAt.IsZero() {
		d.latest = total.since(d.total)
		d.widening.update(d.latest.syn, now.Sub(d.readAt))
	}
	d.total, d.readAt = total, now
	return nil
}
