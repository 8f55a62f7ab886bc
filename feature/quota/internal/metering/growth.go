package metering

import (
	"context"
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
)

// A node reports early when its share of a quota has grown by the allowance divided by reportSteps.
const reportSteps = 100

// ReportGrowth makes this node report early when a quota fills quickly, until ctx ends.
func (m *Meter) ReportGrowth(ctx context.Context) error {
	reported := map[string]ledger.NodeSum{}
	round := func(context.Context) (time.Duration, error) {
		view := m.node.View()
		if !state.AnyQuota(view) {
			return reconcile.Idle, nil
		}
		own, err := m.Reader.Store.Own()
		if err != nil {
			return reconcile.Idle, err
		}
		if used := m.Reader.UsedLately(own); used != nil && hasGrown(view, reported, used.Of) {
			reported = used.Of
			m.node.Reports.Changed(string(ledger.AskUsed))
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Wake: m.booked, Reconcile: round}.Run(ctx)
}

// hasGrown reports whether a sum has grown by a step. Sums lose VMs when a new page is opened, so it lowers those in before to match.
func hasGrown(view *fsm.View, before, now map[string]ledger.NodeSum) bool {
	maps.DeleteFunc(before, func(id string, earlier ledger.NodeSum) bool { return now[id].Key != earlier.Key })
	for id, sum := range now {
		earlier := before[id]
		if sum.In < earlier.In || sum.Out < earlier.Out {
			earlier, before[id] = sum, sum
		}
		if sum == earlier {
			continue
		}
		if q, known := state.Load(view, id); known && q.Counted(sum.Traffic) > q.Counted(earlier.Traffic)+q.Bytes/reportSteps {
			return true
		}
	}
	return false
}
