package sense

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
)

// sumsFile has the sums of a node.
const sumsFile = "traffic.json"

// begin returns when the day or the month of a time began, by UTC.
func begin(kind string, at time.Time) time.Time {
	year, month, day := at.UTC().Date()
	if kind == incident.TrafficMonth {
		day = 1
	}
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// sum is the traffic of VMs on this node since a day or a month began. The traffic of a VM before it moved here is in the sum of its old
// node.
type sum struct {
	Begin time.Time `json:"begin"`
	// Bytes has the bytes to and from each VM, by the account that owned it at that time, and then by the id of the VM.
	Bytes map[string]map[string]uint64 `json:"bytes"`
}

// sums adds up the traffic of the present day and month. Its methods are safe for concurrent use.
type sums struct {
	node feature.Node

	mu sync.Mutex
	of map[string]*sum // by the kind of incident that they are for
}

func newSums(n feature.Node) *sums {
	return &sums{node: n, of: map[string]*sum{incident.TrafficDay: {}, incident.TrafficMonth: {}}}
}

// take adds the traffic of a minute, see minute.samples.
func (s *sums) take(all *feature.Samples) {
	view := s.node.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for kind, total := range s.of {
		if from := begin(kind, all.Begin); !from.Equal(total.Begin) {
			*total = sum{Begin: from, Bytes: map[string]map[string]uint64{}}
		}
		for _, row := range all.Rows {
			owner := ""
			if vm, known := view.VM(row.ID); known {
				owner = vm.Owner
			}
			if total.Bytes[owner] == nil {
				total.Bytes[owner] = map[string]uint64{}
			}
			total.Bytes[owner][row.ID] += uint64(row.Values[bytesIn]) + uint64(row.Values[bytesOut])
		}
	}
}

// totals is a node's answer about its sums, and the content of sumsFile.
type totals struct {
	Of map[string]sum `json:"of"` // by the kind of incident that they are for
}

// askSums asks a node for its sums.
const askSums fsm.Question[struct{}, totals] = "traffic_sums"

// Answer answers askSums.
func (s *sums) Answer(context.Context, struct{}) *totals {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherit(s.node.View())
	out := totals{map[string]sum{}}
	for kind, total := range s.of {
		copied := sum{total.Begin, map[string]map[string]uint64{}}
		for owner, vms := range total.Bytes {
			copied.Bytes[owner] = maps.Clone(vms)
		}
		out.Of[kind] = copied
	}
	return &out
}

// inherit adds the sums of VMs that were reinstalled to those of their successors. The caller holds mu.
func (s *sums) inherit(view *fsm.View) {
	for _, total := range s.of {
		for _, vms := range total.Bytes {
			for _, vm := range slices.Collect(maps.Keys(vms)) {
				if heir := feature.Successor(view, vm); heir != vm {
					vms[heir] += vms[vm]
					delete(vms, vm)
				}
			}
		}
	}
}

// Run saves the sums until ctx ends, after it has added those of an earlier start of the agent.
func (s *sums) Run(ctx context.Context) error {
	return keep(ctx, s.node, sumsFile, "traffic of VMs in this day and month", s.add, func() totals { return *s.Answer(ctx, struct{}{}) })
}

// add adds the sums of an earlier start of the agent to those since this start.
func (s *sums) add(old totals) {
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
