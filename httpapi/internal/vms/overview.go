package vms

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// overviewPause is the longest pause between two counts of the VMs of all nodes.
const overviewPause = time.Second

// fleetOverview shares counts of the VMs of all nodes among callers: every open page asks for them while the fleet changes, and in a large
// fleet a count takes long. It is safe for concurrent use.
type fleetOverview struct {
	mu    sync.Mutex
	began time.Time // of the last count
	next  time.Time // when the next count may begin
	hash  string    // of the counted state
	last  wire.Overview
}

// noOlderThan returns the counts of v or of a newer state. v must be the newest state at the time of the call. All callers that wait
// meanwhile share one count. The pause between two counts is four times as long as the last count took, so that counting takes a fifth of a
// processor. The longest pause is overviewPause. The result is shared and must not be changed.
func (o *fleetOverview) noOlderThan(v *fsm.View, now func() *fsm.View) wire.Overview {
	start := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.began.After(start) || o.hash == v.Hash() {
		return o.last
	}
	time.Sleep(time.Until(o.next))
	o.began = time.Now()
	v = now()
	o.last, o.hash = countVMs(v), v.Hash()
	took := time.Since(o.began)
	o.next = time.Now().Add(min(4*took, overviewPause))
	return o.last
}

type overviewInput struct {
	api.ReadInput
	VMs bool `query:"vms" doc:"true: also list each VM, in a short form"`
}

// overview counts the VMs of each node, because the UI draws nodes instead of a hundred thousand VMs.
func (s *Resource) overview(ctx context.Context, in *overviewInput) (*api.StateOutput[wire.Overview], error) {
	v, h, err := s.View(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	out := &api.StateOutput[wire.Overview]{ReadHeaders: h, Body: s.overviews.noOlderThan(v, s.Opts.Backend.View)}
	out.Index = out.Body.Index
	if in.VMs {
		out.Body.VMs = nameVMs(v)
		s.markUnconfirmed(v, out.Body.VMs)
	}
	return out, nil
}

// markUnconfirmed marks the restricted VMs whose nodes have not confirmed the restriction.
func (s *Resource) markUnconfirmed(v *fsm.View, all []wire.VMOverview) {
	restricted := map[*fsm.VM]*wire.VMOverview{}
	for i := range all {
		if all[i].Level != "" {
			vm, _ := v.VM(all[i].ID)
			restricted[vm] = &all[i]
		}
	}
	members := s.Tracker.Unasked()
	s.Tracker.Refresh(v, slices.Collect(maps.Keys(restricted)), members)
	for vm, shown := range restricted {
		shown.Unconfirmed = s.Tracker.NotInForce(v, vm, new(v.Restriction(vm)), members) != ""
	}
}

func nameVMs(v *fsm.View) []wire.VMOverview {
	held := v.HoldCounts()
	out := make([]wire.VMOverview, 0, v.CountVMs())
	for vm := range v.VMs("") {
		if vm.State == fsm.VMGone {
			continue
		}
		shown := wire.VMOverview{ID: vm.ID, Name: vm.Name, Label: vm.Label, Node: vm.Node, Owner: vm.ConfirmedOwner(), State: string(vm.State)}
		if held[vm.ID] > 0 {
			if r := v.Restriction(vm); r.Level != fsm.Unrestricted {
				shown.Level = string(r.Level)
			}
		}
		out = append(out, shown)
	}
	return out
}

func countVMs(v *fsm.View) wire.Overview {
	held := v.HoldCounts()
	nodes := map[string]*wire.NodeOverview{}
	at := func(id string) *wire.NodeOverview {
		n := nodes[id]
		if n == nil {
			n = &wire.NodeOverview{ID: id}
			nodes[id] = n
		}
		return n
	}
	for n := range v.Members() {
		at(n.ID)
	}
	for vm := range v.VMs("") {
		if vm.State == fsm.VMGone {
			continue
		}
		n := at(vm.Node)
		n.VMs++
		if held[vm.ID] > 0 {
			n.Held++
		}
		switch vm.State {
		case fsm.VMRunning:
			n.Running++
		case fsm.VMMigrating:
			n.Migrating++
			at(vm.Destination).Arriving++
		case fsm.VMStopped:
			n.Stopped++
		case fsm.VMLost:
			n.Lost++
		case fsm.VMDeclared, fsm.VMGone:
		}
	}
	out := wire.Overview{Index: v.Index(), Nodes: []wire.NodeOverview{}}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		out.Nodes = append(out.Nodes, *nodes[id])
	}
	return out
}
