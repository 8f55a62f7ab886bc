package httpapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// listNodes joins the registered nodes with the members: a node that has not registered yet and one that left the cluster are both shown.
func (s *fleetResource) listNodes(ctx context.Context, in *listInput) (*stateOutput[wire.Page[wire.Node]], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	replies := s.replies(ctx, "")
	ids := map[string]bool{}
	for n := range v.Nodes() {
		ids[n.ID] = true
	}
	for id := range replies {
		ids[id] = true
	}
	needed := s.opts.NeededBy(v)
	name := func(id string) string { return id }
	p, err := Paginate(in.PageInput, "node", behind(slices.Values(slices.Sorted(maps.Keys(ids))), name), name,
		func(id string) wire.Node { return s.joinNode(v, id, replies[id], needed) })
	return &stateOutput[wire.Page[wire.Node]]{h, p}, err
}

func (s *fleetResource) joinNode(v *fsm.View, id string, r *reply, needed map[string][]string) wire.Node {
	n, _ := v.Node(id)
	var out wire.Node
	if r == nil {
		out = s.wireNode(n, nil, nil)
	} else {
		out = s.wireNode(n, &r.member, r)
	}
	for range v.VMsOn(id) {
		out.VMs++
	}
	out.NeededBy = needed[id]
	return out
}

// replies asks one member, or all if node is empty, for their reports. It returns the replies by node id.
func (s *fleetResource) replies(ctx context.Context, node string) map[string]*reply {
	out := map[string]*reply{}
	for _, r := range s.ask(ctx, fsm.Query{}, node) {
		out[r.member.ID] = r
	}
	return out
}

type getNodeInput struct {
	ReadInput
	ID string `path:"id" maxLength:"255"`
}

func (s *fleetResource) getNode(ctx context.Context, in *getNodeInput) (*revisionOutput[wire.Node], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	r := s.replies(ctx, in.ID)[in.ID]
	n, ok := v.Node(in.ID)
	if !ok && r == nil {
		return nil, notFound("path.id", in.ID, "no such node; the list of nodes has their ids", "there is no node %q", in.ID)
	}
	out := &revisionOutput[wire.Node]{ReadHeaders: h, Body: s.joinNode(v, in.ID, r, s.opts.NeededBy(v))}
	if n != nil {
		out.ETag = ETag(n.Revision)
	}
	return out, nil
}

func (s *fleetResource) drainNode(ctx context.Context, in *idInput) (*objectOutput[wire.Node], error) {
	return s.leave(ctx, in.WriteInput, in.ID, fsm.DrainNode{ID: in.ID})
}

func (s *fleetResource) undrainNode(ctx context.Context, in *idInput) (*objectOutput[wire.Node], error) {
	return s.leave(ctx, in.WriteInput, in.ID, fsm.DrainNode{ID: in.ID, Undo: true})
}

func (s *fleetResource) leave(ctx context.Context, in WriteInput, id string, op fsm.Op) (*objectOutput[wire.Node], error) {
	res, err := s.propose(ctx, in, op, sent{"id": at("path.id", id)})
	if err != nil {
		return nil, err
	}
	v := s.opts.Backend.View()
	return &objectOutput[wire.Node]{Wrote(res, res.Node.Revision), s.joinNode(v, id, s.replies(ctx, id)[id], s.opts.NeededBy(v))}, nil
}

type retireInput struct {
	WriteInput
	ID   string `path:"id" maxLength:"255"`
	Body wire.RetireRequest
}

func (s *fleetResource) retireNode(ctx context.Context, in *retireInput) (*objectOutput[wire.Node], error) {
	if vms := s.opts.NeededBy(s.opts.Backend.View())[in.ID]; len(vms) > 0 && !in.Body.Force {
		const shown = 5
		named := strings.Join(vms[:min(len(vms), shown)], ", ")
		if len(vms) > shown {
			named += fmt.Sprintf(" and %d more", len(vms)-shown)
		}
		return nil, Refuse(wire.CodeConflict, "VMs on other nodes reach their network through %s: %s. Drain it so that another node takes over, "+
			"migrate them home, or use force if the node is gone for good", in.ID, named)
	}
	return s.leave(ctx, in.WriteInput, in.ID, fsm.RetireNode{ID: in.ID, Force: in.Body.Force})
}

type settleInput struct {
	WriteInput
	Body wire.SettleRequest
}

func (s *fleetResource) settleEpoch(ctx context.Context, in *settleInput) (*objectOutput[wire.Settled], error) {
	res, err := s.propose(ctx, in.WriteInput, fsm.SettleEpoch{Epoch: in.Body.Epoch}, sent{"epoch": at("body.epoch", in.Body.Epoch)})
	if err != nil {
		return nil, err
	}
	return &objectOutput[wire.Settled]{Wrote(res, 0), wire.Settled{Epoch: in.Body.Epoch}}, nil
}
