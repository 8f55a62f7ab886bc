package sense

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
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
	// leastPause is the shortest time between two writes of an incident, while VMs keep joining the attack.
	leastPause = spreadEvery / 2
)

// spread finds attacks on whole networks in the shares that the nodes report. It runs on the leader.
type spread struct {
	node     feature.Node
	attacked map[netip.Prefix]*attack // in the round before: it takes two rounds to begin an incident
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

// attack is what the nodes report about one network.
type attack struct {
	share                      // of the strongest kind of flood
	victims map[string]float64 // of all kinds that reach the threshold, with their percentages
	nodes   []string           // that have reported the strongest kind
}

// attacksIn returns the attacks on networks in the shares of nodes.
func attacksIn(reports map[string]*[]share) map[netip.Prefix]*attack {
	type flood struct {
		network netip.Prefix
		kind    string
	}
	sums, nodes := map[netip.Prefix][]share{}, map[flood][]string{}
	for node, shares := range reports {
		for _, one := range *shares {
			of := flood{one.Network, one.Kind}
			sums[one.Network], nodes[of] = addShare(sums[one.Network], one), append(nodes[of], node)
		}
	}
	attacks := map[netip.Prefix]*attack{}
	for network, kinds := range sums {
		for _, sum := range kinds {
			if sum.VMs < leastVMs || sum.Percent < sum.Ceiling {
				continue
			}
			if attacks[network] == nil {
				attacks[network] = &attack{victims: map[string]float64{}}
			}
			a := attacks[network]
			for vm, percent := range sum.ByVM {
				a.victims[vm] = max(a.victims[vm], percent)
			}
			if sum.Percent >= a.Percent {
				a.share, a.nodes = sum, nodes[flood{network, sum.Kind}]
			}
		}
	}
	return attacks
}

func (s *spread) round(ctx context.Context, now time.Time) error {
	before := s.attacked
	s.attacked = attacksIn(nodereport.Answers(s.node.Reports.Latest(ctx, sharesSection(), s.witnesses...), askShares))
	s.witnesses = nil
	var ops []fsm.Op
	for network, a := range s.attacked {
		if before[network] == nil {
			s.witnesses = append(s.witnesses, a.nodes...)
		} else if len(ops) < maxWrites {
			ops = append(ops, s.record(ctx, a, now)...)
		}
	}
	return reconcile.WriteEach(ctx, &s.node, ops)
}

// record returns the ops that begin or continue the incident of a network.
func (s *spread) record(ctx context.Context, a *attack, now time.Time) (ops []fsm.Op) {
	view, network := s.node.View(), a.Network.String()
	var old *fsm.Object
	id := incident.ID(now.Truncate(time.Minute), network, incident.Spread)
	record := Record{Incident: incident.Incident{Network: network, Kind: incident.Spread, Began: now.UTC(), Ceiling: a.Ceiling}}
	for o, stored := range kindRecord.Each(incident.Detected(view)) {
		if stored.Network == network && stored.Ended == nil {
			id, old, record = o.ID, o, stored
		}
	}
	if old != nil && now.Sub(old.ChangedAt) < leastPause {
		return nil
	}
	if view.Writes() >= shared.VictimsFormat {
		strongest := slices.SortedFunc(maps.Keys(a.victims), func(x, y string) int {
			return cmp.Or(cmp.Compare(a.victims[y], a.victims[x]), cmp.Compare(x, y))
		})
		ops, record.VMs = shared.AddVictims(view, id, strongest)
		record.Flood = a.Kind
	}
	sampled := false
	if record.Seen == nil {
		record.Seen = s.sampleOn(ctx, slices.Min(a.nodes), sampleRequest{id, a.Network, a.Kind})
		sampled = record.Seen != nil
	}
	if old != nil && len(ops) == 0 && !sampled && now.Sub(old.ChangedAt) < renewEvery {
		return nil
	}
	if record.Course == nil {
		record.Course = &Course{Every: int((renewEvery + spreadEvery).Seconds())}
	}
	record.Peak, record.Sustained = max(record.Peak, math.Round(a.Percent)), int(now.Sub(record.Began).Seconds())
	record.Course.add(now.Sub(record.Began), a.Percent, a.Percent-a.Dropped)
	return append(ops, kindRecord.Put(id, record, old))
}
