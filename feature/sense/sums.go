package sense

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// sumsFile has the sums of a node.
const sumsFile = "traffic.json"

// sums adds up, for the present day and month, the traffic of VMs whose public traffic feature/quota does not count: see inLedger.
// Its methods are safe for concurrent use.
type sums struct {
	node feature.Node

	mu sync.Mutex
	of map[string]*usage.Sum // by the kind of incident that they are for
}

func newSums(n feature.Node) *sums {
	return &sums{node: n, of: map[string]*usage.Sum{incident.TrafficDay: {}, incident.TrafficMonth: {}}}
}

// take adds the traffic of a minute, see minute.samples.
func (s *sums) take(all *feature.Samples) {
	view := s.node.View()
	counted := inLedger(view)
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind, total := range s.of {
		if from := usage.Begin(kind, all.Begin); !from.Equal(total.Begin) {
			*total = usage.Sum{Begin: from, Bytes: map[string]map[string]uint64{}}
		}
		for _, row := range all.Rows {
			owner := ""
			if vm, known := view.VM(row.ID); known {
				owner = vm.Owner
			}
			if !counted(row.ID) {
				total.Add(owner, row.ID, uint64(row.Values[bytesIn])+uint64(row.Values[bytesOut]))
			}
		}
	}
}

// askSums asks a node for its sums.
const askSums fsm.Question[struct{}, usage.Totals] = "traffic_sums"

// Answer answers askSums.
func (s *sums) Answer(context.Context, struct{}) *usage.Totals {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherit(s.node.View())
	out := usage.Totals{Of: map[string]usage.Sum{}}
	for kind, total := range s.of {
		copied := usage.Sum{Begin: total.Begin, Bytes: map[string]map[string]uint64{}}
		for owner, vms := range total.Bytes {
			copied.Bytes[owner] = maps.Clone(vms)
		}
		out.Of[kind] = copied
	}
	return &out
}

// keys returns the VMs and accounts that have sums on this node.
func (s *sums) keys() (keys []nodereport.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherit(s.node.View())
	for owner, vms := range s.of[incident.TrafficMonth].Bytes {
		keys = append(keys, nodereport.AccountKey(owner))
		for vm := range vms {
			keys = append(keys, nodereport.VMKey(vm))
		}
	}
	return keys
}

// inherit adds the sums of VMs that were reinstalled to those of their successors. The caller holds mu.
func (s *sums) inherit(view *fsm.View) {
	for _, total := range s.of {
		for _, vms := range total.Bytes {
			for _, vm := range slices.Collect(maps.Keys(vms)) {
				if heir := shared.LastReplacement(view, vm); heir != vm {
					vms[heir] += vms[vm]
					delete(vms, vm)
				}
			}
		}
	}
}

// Run saves the sums until ctx ends, after it has added those of an earlier start of the agent.
func (s *sums) Run(ctx context.Context) error {
	return keep(ctx, s.node, sumsFile, "traffic of VMs in this day and month", s.add,
		func() usage.Totals { return *s.Answer(ctx, struct{}{}) })
}

// add adds the sums of an earlier start of the agent to those since this start.
func (s *sums) add(old usage.Totals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind, total := range s.of {
		before := old.Of[kind]
		if before.Bytes == nil || !total.Begin.IsZero() && !total.Begin.Equal(before.Begin) {
			continue
		}
		for owner, vms := range total.Bytes {
			if before.Bytes[owner] == nil {
				before.Bytes[owner] = map[string]uint64{}
			}
			for vm, n := range vms {
				before.Bytes[owner][vm] += n
			}
		}
		*total = before
	}
}
