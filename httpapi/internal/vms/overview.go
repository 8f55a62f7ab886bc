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

// overviewLife is how long a result is kept. A list of VMs keeps its whole state in memory.
const overviewLife = time.Minute

// sharedCount shares the result of a pass over all VMs among callers: every open page asks for it while the fleet changes, and in a large
// fleet a count takes long. It is safe for concurrent use.
type sharedCount[T any] struct {
	mu    sync.Mutex
	began time.Time // of the last count
	next  time.Time // when the next count may begin
	hash  string    // of the counted state
	last  T
	idle  *time.Timer // drops last
}

// noOlderThan returns the counts of v or of a newer state. v must be the newest state at the time of the call. All callers that wait
// meanwhile share one count. The pause between two counts is four times as long as the last count took, so that counting takes a fifth of a
// processor. The longest pause is overviewPause. The result is shared and must not be changed.
func (o *sharedCount[T]) noOlderThan(v *fsm.View, now func() *fsm.View, count func(*fsm.View) T) T {
	start := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.began.After(start) || o.hash == v.Hash() {
		return o.last
	}
	time.Sleep(time.Until(o.next))
	o.began = time.Now()
	v = now()
	o.last, o.hash = count(v), v.Hash()
	took := time.Since(o.began)
	o.next = time.Now().Add(min(4*took, overviewPause))
	if o.idle == nil {
		o.idle = time.AfterFunc(overviewLife, o.drop)
	}
	o.idle.Reset(overviewLife)
	return o.last
}

func (o *sharedCount[T]) drop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last, o.hash, o.began = *new(T), "", time.Time{}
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
	out := &api.StateOutput[wire.Overview]{ReadHeaders: h, Body: s.overviews.noOlderThan(v, s.Opts.Backend.View, countVMs)}
	if in.VMs {
		list := s.vmLists.noOlderThan(v, s.Opts.Backend.View, nameVMs)
		out.Body.VMs, out.Body.Index = s.withUnconfirmed(&list), min(out.Body.Index, list.view.Index())
	}
	out.Index = out.Body.Index
	return out, nil
}

// vmList has the VMs of a state in their short form.
type vmList struct {
	view         *fsm.View
	shown        []wire.VMOverview
	restricted   []*fsm.VM
	restrictions []placedRestriction // of these VMs, in the same order
}

type placedRestriction struct {
	fsm.Restriction
	position int // in vmList.shown
}

// withUnconfirmed returns the VMs of a list, with a mark on the restricted ones whose nodes have not confirmed the restriction.
func (s *Resource) withUnconfirmed(list *vmList) []wire.VMOverview {
	v, all, members := list.view, slices.Clone(list.shown), s.Tracker.Unasked()
	s.Tracker.Refresh(v, list.restricted, members)
	for i, r := range list.restrictions {
		all[r.position].Unconfirmed = s.Tracker.NotInForce(v, list.restricted[i], &r.Restriction, members) != ""
	}
	return all
}

func nameVMs(v *fsm.View) vmList {
	blockCounts := v.BlockCounts()
	list := vmList{view: v, shown: make([]wire.VMOverview, 0, v.CountVMs())}
	for vm := range v.VMs("") {
		if vm.State == fsm.VMGone {
			continue
		}
		shown := wire.VMOverview{ID: vm.ID, Name: vm.Name, Label: vm.Label, Node: vm.Node, Owner: vm.ConfirmedOwner(), State: string(vm.State)}
		if blockCounts[vm.ID] > 0 {
			if r := v.Restriction(vm); r.Level != fsm.Unrestricted {
				shown.Level, shown.OnlyProtects = string(r.Level), r.OnlyProtects()
				list.restricted = append(list.restricted, vm)
				list.restrictions = append(list.restrictions, placedRestriction{r, len(list.shown)})
			}
		}
		list.shown = append(list.shown, shown)
	}
	return list
}

func countVMs(v *fsm.View) wire.Overview {
	blockCounts := v.BlockCounts()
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
		if blockCounts[vm.ID] > 0 {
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
