package quota

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/nodereport"
	"github.com/palisade/palisade/internal/reconcile"
)

// A node reports early when its share of a quota has grown by the allowance divided by reportSteps.
const reportSteps = 100

func anyQuota(view *fsm.View) bool { return reconcile.HasObjects(fsm.ObjectQuota)(view) }

// usedSection puts each node's shares of the quotas into its report.
func usedSection() nodereport.Section {
	return nodereport.While(anyQuota, stored.Query(askUsed, struct{}{}))
}

// reportGrowth makes this node report early when a quota fills quickly, until ctx ends.
func (m *meter) reportGrowth(ctx context.Context) error {
	var reported map[string]nodeSum
	round := func(context.Context) (time.Duration, error) {
		view := m.node.View()
		if !anyQuota(view) {
			return reconcile.Idle, nil
		}
		own, err := m.store.Own()
		if err != nil {
			return reconcile.Idle, err
		}
		if used := m.used(own, struct{}{}); used != nil && hasGrown(view, reported, used.Of) {
			reported = used.Of
			m.node.Reports.Changed(string(askUsed))
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Wake: m.booked, Reconcile: round}.Run(ctx)
}

func hasGrown(view *fsm.View, before, now map[string]nodeSum) bool {
	for id, sum := range now {
		earlier := before[id]
		if earlier.Key != sum.Key {
			earlier = nodeSum{}
		}
		if q, known := load(view, id); known && q.counted(sum.traffic) > q.counted(earlier.traffic)+q.Bytes/reportSteps {
			return true
		}
	}
	return false
}

// fleetSums has the traffic that all nodes together have counted for the quotas.
type fleetSums map[quotaSum]traffic

// quotaSum identifies one sum of a quota.
type quotaSum struct {
	id  string
	key sumKey
}

func addUp(answers map[string]*usedAnswer) fleetSums {
	all := fleetSums{}
	for _, a := range answers {
		for id, share := range a.Of {
			of := quotaSum{id, share.Key}
			all[of] = all[of].plus(share.traffic)
		}
	}
	return all
}

// used returns how much of a quota is used. A node that is silent can't lower a sum that was known before.
func (q *quota) used(sums fleetSums, now time.Time) uint64 {
	key := q.keyAt(now)
	return q.atLeast(key, q.counted(sums[quotaSum{q.id, key}]))
}
