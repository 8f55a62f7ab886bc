package sense

import (
	"context"
	"math"
	"net/netip"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// spreadThreshold is the default threshold of incident.Spread. The value adds up each VM's flood as a percentage of that VM's own
	// threshold.
	spreadThreshold = 200
	// A VM counts once it reaches leastPercent of its threshold, and an attack on a network needs leastVMs such VMs.
	leastPercent, leastVMs = 1, 5
	spreadEvery            = 5 * time.Second
	// gatherTime is how long the leader waits for more reports when the first node reports a rise.
	gatherTime = 500 * time.Millisecond
	// renewEvery is how often the incident is written while the attack lasts. The leader ends it when nobody has done so for a quiet time.
	renewEvery = quiet / 3
)

// spread finds attacks on whole networks in the shares that the nodes report. It runs on the leader.
type spread struct {
	node     feature.Node
	attacked map[netip.Prefix]share // in the round before: it takes two rounds to begin an incident
	// witnesses are the nodes whose reports showed a new attack in the last round. The next round asks them, because the reports are from
	// different seconds, and one report must not count for two rounds.
	witnesses []string
}

// Run looks for attacks until ctx ends.
func (s *spread) Run(ctx context.Context) error {
	s.attacked, s.witnesses = nil, nil
	risen := s.node.Reports.Arrivals(string(askShares))
	var due time.Time // of the next round, unless a node reports a rise
	round := func(ctx context.Context) (time.Duration, error) {
		if wait := time.Until(due); wait > 0 {
			if len(s.witnesses) == 0 { // otherwise a new attack must last for the whole interval
				wait = gatherTime
			}
			if !loop.Sleep(ctx, wait) {
				return reconcile.Idle, ctx.Err()
			}
		}
		err := s.round(ctx, s.node.Now())
		next := loop.UntilTick(spreadEvery)
		if len(s.witnesses) > 0 {
			next = spreadEvery
		}
		due = time.Now().Add(next)
		return next, err
	}
	return reconcile.Loop{Node: &s.node, Wake: risen, Retry: spreadEvery, Reconcile: round}.Run(ctx)
}

func (s *spread) round(ctx context.Context, now time.Time) error {
	sums, nodes := map[netip.Prefix][]share{}, map[netip.Prefix][]string{}
	for node, shares := range nodereport.Answers(s.node.Reports.Latest(ctx, sharesSection(), s.witnesses...), askShares) {
		for _, one := range *shares {
			sums[one.Network], nodes[one.Network] = addShare(sums[one.Network], one), append(nodes[one.Network], node)
		}
	}
	before := s.attacked
	s.attacked, s.witnesses = map[netip.Prefix]share{}, nil
	for network, kinds := range sums {
		for _, sum := range kinds {
			if sum.VMs >= leastVMs && sum.Percent >= max(sum.Ceiling, s.attacked[network].Percent) {
				s.attacked[network] = sum
			}
		}
	}
	var ops []fsm.Op
	for network, sum := range s.attacked {
		if _, again := before[network]; again {
			ops = append(ops, spreadOps(s.node.View(), &sum, now)...)
		} else {
			s.witnesses = append(s.witnesses, nodes[network]...)
		}
	}
	return reconcile.WriteEach(ctx, &s.node, ops[:min(len(ops), maxWrites)])
}

// spreadOps begins or continues the incident of a network.
func spreadOps(view *fsm.View, sum *share, now time.Time) []fsm.Op {
	network := sum.Network.String()
	var old *fsm.Object
	id := incident.ID(now.Truncate(time.Minute), network, incident.Spread)
	record := Record{Incident: incident.Incident{Network: network, Kind: incident.Spread, Began: now.UTC(), Ceiling: sum.Ceiling}}
	for o, stored := range kindRecord.All(view) {
		if stored.Network != network || stored.Ended != nil {
			continue
		}
		if now.Sub(o.ChangedAt) < renewEvery {
			return nil
		}
		id, old, record = o.ID, o, stored
	}
	if record.Course == nil {
		record.Course = &Course{Every: int((renewEvery + spreadEvery).Seconds())}
	}
	record.Peak = max(record.Peak, math.Round(sum.Percent))
	record.Course.add(now.Sub(record.Began), sum.Percent, sum.Percent)
	return []fsm.Op{kindRecord.Put(id, record, old)}
}
