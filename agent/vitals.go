package agent

import (
	"cmp"
	"context"
	"math"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// newWatchdog creates the checks of this node. All parts that the checks ask must exist.
func (w *wiring) newWatchdog(h *host, more []feature.Problem) *watchdog.Watchdog {
	m, v, reg := w.member, &w.vitals, w.metrics
	v.Status, v.Members, v.Health, v.Halted = m.cluster.Status, m.cluster.Members, m.cluster.Health, m.store.Halted
	v.ClockOffset, v.StampError, v.Certificate = m.clock.Offset, m.clock.StampError, m.certificateLife
	v.Applied = func() uint64 { return m.store.View().Index() }
	v.PeerApplied = w.reports.Applied
	v.TokensEnding = func(now time.Time) string { return watchdog.TokensEnding(m.store.View(), now) }
	v.SetAside = func() string { return asideWarning(m.cluster.Status().Aside, m.cluster.Ready()) }
	v.Blocks, v.Lists, v.Drifts = h.enforcer.StandingWithKept, h.lists.Standing, h.enforcer.Drifts()
	v.MissingKinds = func() []fsm.Kind { return h.enforcer.Local().Missing }
	v.Unenforced = func() string { return cmp.Or(h.devices.Problem(), h.enforcer.Open()) }
	v.Flowtable = h.flowtables.Problem
	if names, _ := w.cfg.Inventory.drivers(); len(names) == 0 { // they were validated
		v.UnwatchedRoot = os.DirFS("/")
	}
	registerDrained(reg, m.store.View, m.cluster.Members)
	to := promauto.With(reg)
	gauge := func(name, help string, value func() float64) {
		to.NewGaugeFunc(prometheus.GaugeOpts{Name: "palisade_" + name, Help: help}, value)
	}
	gauge("clock_offset_seconds", "By how much this node's clock is ahead of the median of the voters' clocks; NaN while that is not known.",
		func() float64 {
			if d, known := m.clock.Offset(); known {
				return d.Seconds()
			}
			return math.NaN()
		})
	gauge("certificate_expiry_timestamp_seconds", "When this node's certificate expires, in seconds since 1970; NaN while it has none.",
		func() float64 {
			if _, end := m.certificateLife(); !end.IsZero() {
				return float64(end.Unix())
			}
			return math.NaN()
		})
	gauge("certificate_lifetime_seconds", "For how long this node's certificate was signed; NaN while it has none.", func() float64 {
		if signed, end := m.certificateLife(); !end.IsZero() {
			return end.Sub(signed).Seconds()
		}
		return math.NaN()
	})
	gauge("inventory_readable", "1 while this node can read which VMs it runs, or has no inventory; 0 while it can't.", func() float64 {
		if v.InventoryFailing() != "" {
			return 0
		}
		return 1
	})
	to.NewGaugeVec(prometheus.GaugeOpts{Name: "palisade_build_info", Help: "1, with the version of the build."},
		[]string{"version"}).WithLabelValues(w.version).Set(1)
	to.NewGaugeVec(prometheus.GaugeOpts{Name: "palisade_node_info", Help: "1, with the id of the node."},
		[]string{"node"}).WithLabelValues(w.cfg.Node.ID).Set(1)
	more = append(more, w.optional.problem(), w.crashes.Problem())
	more = append(more, w.addBootWait(h)...)
	out := watchdog.New(w.log.With("room", "watchdog"), reg, append(v.Checks(reg), more...), h.flowtables.Refresh)
	w.plan.add(stageFleet, "clock", func(ctx context.Context) error { // the checks must not wait for silent voters
		for running := true; running; running = loop.SleepUntilTick(ctx, time.Second) {
			m.clock.Refresh(ctx)
		}
		return nil
	})
	out.Changed = func() { w.reports.Changed("problems") }
	w.plan.add(stageFleet, "watchdog", out.Run)
	return out
}

// doubt returns why this node's state may be old or wrong, see feature.Node. Only running loops call it, and all vitals are set by then.
func (w *wiring) doubt() string {
	status := w.vitals.Status()
	switch {
	case w.vitals.Halted() != nil:
		return "its state has halted: the fleet has a newer version"
	case !status.Quorum:
		return "it has no contact with a leader"
	case !status.CaughtUp:
		return "its state is behind the leader's"
	case w.vitals.StateDiffers() != "" || w.vitals.StateDisputed() != "":
		return "its state differs from that of other nodes"
	}
	return ""
}
