package vms

import (
	"context"
	"iter"
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/text"
)

// ListVMsInput is the request of GET /v1/vms.
type ListVMsInput struct {
	api.ReadInput
	api.PageInput
	Search   string `query:"search" maxLength:"255" doc:"Only VMs that match each word: in the id, name, owner or MAC, or at the beginning of an address. A complete address or CIDR finds the VMs that have it" example:"192.0.2.7"`
	Node     string `query:"node" maxLength:"255" doc:"Only VMs on this node, or migrating to it"`
	Owner    string `query:"owner" maxLength:"255"`
	Name     string `query:"name" maxLength:"255" doc:"Only VMs with exactly this name"`
	State    string `query:"state" enum:"declared,running,migrating,stopped,lost,gone"`
	Blocked  string `query:"blocked" enum:"true,false" doc:"true: only VMs to which an active block applies; false: only the others"`
	Archived string `query:"archived" enum:"true,false" doc:"true: only archived VMs; false: only the others. By default, only search, name and state=gone find archived VMs"`
	Sort     string `query:"sort" enum:"id,name,node,owner,state,holds" default:"id" doc:"holds: by the number of active blocks that apply to the VM"`
	Order    string `query:"order" enum:"asc,desc" default:"asc"`
}

// ListVMs answers GET /v1/vms.
func (s *Resource) ListVMs(ctx context.Context, in *ListVMsInput) (*api.StateOutput[wire.CountedPage[wire.VM]], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	blocks := &blockCounter{view: v, anyIsOne: !api.ReadsAll(api.CallerOf(ctx).Scope)}
	order := &vmOrder{by: in.Sort, desc: in.Order == "desc", blocks: blocks}
	p := vmPage{order: order, limit: in.Limit}
	if p.from, p.begun, err = order.after(in.Cursor); err != nil {
		return nil, err
	}
	if in.all() {
		for vm := range v.VMs(p.from.id) {
			if vm.Archived() {
				continue
			}
			if p.add(vm); p.after > p.limit {
				break
			}
		}
		p.total = v.CountVMs() - v.CountArchived()
		p.cut()
	} else {
		query := *in
		query.PageInput = api.PageInput{}
		selection := s.vmListings.Get(lookup.NewListing(api.CallerOf(ctx), v, in.ReadInput, query), in.Cursor, func() vmSelection {
			return s.selectVMs(ctx, in, order)
		})
		v, h.Index = blocks.view, blocks.view.Index()
		p.take(v, selection)
	}
	out := &api.StateOutput[wire.CountedPage[wire.VM]]{ReadHeaders: h}
	members := s.Tracker.Unasked()
	s.Tracker.Refresh(v, api.Each(p.items, func(at placed) *fsm.VM { return at.vm }), members)
	out.Body.Items = api.Each(p.items, func(at placed) wire.VM { return s.WireVM(v, at.vm, api.CallerOf(ctx).Scope, members) })
	out.Body.Total = p.total
	if p.after > len(p.items) {
		out.Body.Next = new(order.cursor(p.items[len(p.items)-1].vmPlace))
	}
	return out, nil
}

// selectVMs applies the filters and the order. A search replaces the view of order.holds by one that is as new or newer.
func (s *Resource) selectVMs(ctx context.Context, in *ListVMsInput, order *vmOrder) vmSelection {
	blocks := order.blocks
	candidates := in.candidates(blocks.view)
	if in.Search != "" || candidates == nil {
		var found []*fsm.VM
		blocks.view, found = s.index.FindForList(ctx, in.Search)
		candidates = slices.Values(found)
	}
	p := vmPage{order: order, limit: in.Limit} // most callers want only the first page, which needs no full sort
	if in.Cursor != "" {
		p.limit = blocks.view.CountVMs() + 1
	}
	wantBlocked := in.Blocked == "true"
	blocked := func(vm *fsm.VM) bool { return blocks.of(vm) > 0 }
	for vm := range candidates {
		if in.keeps(vm) && (in.Blocked == "" || blocked(vm) == wantBlocked) {
			p.add(vm)
		}
	}
	p.cut()
	return vmSelection{items: p.items, total: p.total}
}

// all reports whether every VM is requested, by id. That is the order in which they are stored, so only one page is read.
func (in *ListVMsInput) all() bool {
	return in.Search == "" && in.Node == "" && in.Owner == "" && in.Name == "" && in.State == "" && in.Blocked == "" &&
		in.Archived != "true" && in.Sort == "id" && in.Order == "asc"
}

// candidates iterates over the VMs on the requested node or, without one, those of the requested owner. It returns nil if neither is given.
func (in *ListVMsInput) candidates(v *fsm.View) iter.Seq[*fsm.VM] {
	switch {
	case in.Node != "":
		return v.VMsOn(in.Node)
	case in.Owner != "":
		return v.VMsOf(in.Owner)
	}
	return nil
}

func (in *ListVMsInput) keeps(vm *fsm.VM) bool {
	either := in.Archived == "" && (in.Search != "" || in.Name != "" || in.State == string(fsm.VMGone))
	if !either && vm.Archived() != (in.Archived == "true") {
		return false
	}
	return (in.Node == "" || vm.Node == in.Node || vm.Destination == in.Node) && (in.Owner == "" || vm.ConfirmedOwner() == in.Owner) &&
		(in.Name == "" || vm.Name == in.Name) && (in.State == "" || string(vm.State) == in.State)
}

// GetVMInput is the request of GET /v1/vms/{id}.
type GetVMInput struct {
	api.ReadInput
	ID string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

// GetVM answers GET /v1/vms/{id}.
func (s *Resource) GetVM(ctx context.Context, in *GetVMInput) (*api.RevisionOutput[wire.VMDetail], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	vm, ferr := v.ResolveVM("id", in.ID)
	if ferr != nil {
		return nil, api.Refusal(ferr, api.Fields{"id": api.At("path.id", in.ID)})
	}
	return &api.RevisionOutput[wire.VMDetail]{ReadHeaders: h, ETag: api.ETag(vm.Revision), Body: s.wireVMDetail(ctx, v, vm)}, nil
}

// wireVMDetail converts a VM with its blocks, as far as the caller may read them, and its history.
func (s *Resource) wireVMDetail(ctx context.Context, v *fsm.View, vm *fsm.VM) wire.VMDetail {
	const limit = 50
	out := wire.VMDetail{
		VM:    s.WireVM(v, vm, api.CallerOf(ctx).Scope, s.Tracker.Unasked()),
		Holds: []wire.Block{}, Pending: []wire.Block{}, History: []wire.VMMove{},
	}
	for _, b := range v.ApplyingTo(vm) {
		if api.CallerMayRead(ctx, b) {
			out.Holds = append(out.Holds, api.WireBlock(v, b))
		}
	}
	targets := []fsm.Target{{VM: vm.ID}}
	if vm.Owner != "" {
		targets = append(targets, fsm.Target{Account: vm.Owner})
	}
	for _, t := range targets {
		for b := range v.OpenOn(t) {
			if b.State == fsm.BlockPending && !b.Excepts(targets[0]) && api.CallerMayRead(ctx, b) {
				out.Pending = append(out.Pending, api.WireBlock(v, b))
			}
		}
	}
	moves, since := v.History(vm.ID, limit+1)
	out.HistorySince = since
	s.Detail(ctx, vm, &out.VM)
	for i, e := range moves {
		m := wire.VMMove{At: e.Time, Index: e.Index, Type: string(e.Type), Node: e.VM.Node, Destination: e.VM.Destination,
			State: string(e.VM.State)}
		if i > 0 && moves[i-1].VM.Node != m.Node {
			m.From = moves[i-1].VM.Node
		}
		out.History = append(out.History, m)
	}
	slices.Reverse(out.History)
	out.History = out.History[:min(len(out.History), limit)]
	return out
}

type putVMInput struct {
	api.WriteInput
	api.ForceInput
	api.MatchInput
	ID   string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has. Without such a VM, one with this id is created"`
	Body wire.VMRequest
}

func (s *Resource) putVM(ctx context.Context, in *putVMInput) (*api.ObjectOutput[wire.VM], error) {
	out, err := s.declare(ctx, in, fsm.DeclareVM{})
	if err == nil && out.Body.Warning != "" && out.Body.Owner == "" {
		out.Body.Warning += ". PUT removes what it leaves out; PATCH keeps it"
	}
	return out, err
}

// declare answers PUT and PATCH. kept says which fields stay as they are.
func (s *Resource) declare(ctx context.Context, in *putVMInput, kept fsm.DeclareVM) (*api.ObjectOutput[wire.VM], error) {
	rev, err := in.Revision()
	if err != nil {
		return nil, err
	}
	if n := len(in.Body.Addresses); n > fsm.MaxVMAddresses {
		return nil, api.RefuseField("body.addresses", n, "%d addresses; a VM has at most %d", n, fsm.MaxVMAddresses)
	}
	in.ID = text.Trim(in.ID)
	id, refused := s.declared(in.ID)
	if refused != nil {
		return nil, refused
	}
	op := fsm.DeclareVM{
		ID: id, Name: in.Body.Name, Owner: text.Trim(in.Body.Owner), DoNotBlockUntil: in.Body.DoNotBlockUntil,
		SourceGuard: fsm.AntiSpoofing(in.Body.SourceGuard), IfRevision: rev, Addresses: make([]netip.Prefix, 0, len(in.Body.Addresses)),
		SameCustomer: in.Body.SameCustomer, KeepOwner: kept.KeepOwner, KeepAddresses: kept.KeepAddresses, KeepDoNotBlock: kept.KeepDoNotBlock,
		NewCustomer: in.Body.NewCustomer,
	}
	if p := checkCustomer(&op); p != nil {
		return nil, p
	}
	fields := api.Fields{
		"id":          api.At("path.id", in.ID),
		"name":        api.At("body.name", in.Body.Name),
		"owner":       api.At("body.owner", in.Body.Owner),
		"if_revision": api.At("header.If-Match", in.IfMatch),
	}
	for i, a := range in.Body.Addresses {
		field := "addresses[" + strconv.Itoa(i) + "]"
		fields[field] = api.At("body."+field, a)
		p, ferr := api.ParsePrefix(field, a)
		if ferr != nil {
			return nil, api.Refusal(ferr, fields)
		}
		op.Addresses = append(op.Addresses, p)
	}
	before := s.Opts.Backend.View()
	if p := s.mayDeclare(ctx, before, &op); p != nil {
		return nil, p
	}
	if p := s.checkPlatformOwner(ctx, before, &op); p != nil {
		return nil, p
	}
	res, err := s.Propose(ctx, in.With(in.ForceInput), op, fields)
	if err != nil {
		return nil, err
	}
	out := s.WireVM(s.Opts.Backend.View(), res.VM, api.CallerOf(ctx).Scope, s.Tracker.Unasked())
	if !res.Replayed {
		s.WarnOfOwnerChange(ctx, before, op, &out)
		out.SharedAddresses = api.SharedAddresses(before, &op, out.Owner)
	}
	return &api.ObjectOutput[wire.VM]{WriteHeaders: api.Wrote(res, res.VM.Revision), Body: out}, nil
}

// declared returns the id of the VM that a declaration is for: the existing one with this id or name, or else a new one with this id. If a
// new VM got the name of an existing one as its id, blocks that are meant for the existing VM would apply to the new one.
func (s *Resource) declared(ref string) (id string, p *wire.Problem) {
	vm, refused := s.Opts.Backend.View().ResolveVM("id", ref)
	switch {
	case refused == nil && vm.State != fsm.VMGone:
		return vm.ID, nil
	case refused != nil && refused.Code == fsm.CodeAmbiguous:
		return "", api.Refusal(refused, api.Fields{"id": api.At("path.id", ref)})
	}
	return ref, nil // also if a VM that is gone has this id
}

type forgetVMInput struct {
	api.WriteInput
	api.MatchInput
	ID string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

func (s *Resource) forgetVM(ctx context.Context, in *forgetVMInput) (*api.DeletedOutput, error) {
	id, v := in.ID, s.Opts.Backend.View() // a retry does not find the VM any more, but gets the first answer by its key
	if _, known := v.VM(id); !known {
		if vm, refused := v.ResolveVM("id", in.ID); refused == nil {
			id = vm.ID
		}
	}
	op := fsm.ForgetVM{ID: id}
	if vm, known := v.VM(id); known && leavesBlocks(v, vm) {
		// A retry would make another op, because the settings are gone by then.
		actor := api.CallerOf(ctx).Actor
		first, retried := v.Remembered(actor, api.PresentKey(v, s.Clock(), actor, in.Key, ""))
		if retried && !in.DryRun && first.Index == vm.Revision && first.VM != nil && first.VM.Revision < first.Index {
			first.Replayed = true
			return &api.DeletedOutput{WriteHeaders: api.Wrote(first, 0)}, nil
		}
		op.Archive, op.Settings = true, &fsm.ObjectRefs{Refs: objects.OfLife(v, id)}
	}
	return s.Remove(ctx, in.WriteInput, in.MatchInput, api.Fields{"id": api.At("path.id", in.ID)},
		func(rev uint64) fsm.Op { op.IfRevision = rev; return op })
}

// leavesBlocks reports whether a removed VM would leave blocks on an id that another customer may get. A quota's block just ends.
func leavesBlocks(v *fsm.View, vm *fsm.VM) bool {
	reusable := vm.State != fsm.VMDeclared && idscope.Numbered(v, vm)
	blocks := slices.DeleteFunc(slices.Collect(v.OpenOn(fsm.Target{VM: vm.ID})), causes.IsOfQuota)
	return reusable && len(blocks) > 0
}

func (s *Resource) libvirtHook(ctx context.Context, in *api.BodyOutput[wire.LibvirtHook]) (*api.BodyOutput[wire.LibvirtAnswer], error) {
	if s.Opts.LibvirtHook == nil {
		return &api.BodyOutput[wire.LibvirtAnswer]{Body: wire.LibvirtAnswer{Allow: true, State: wire.HookNoted,
			Reason: "this node does not learn from libvirt which VMs it runs (inventory.driver)"}}, nil
	}
	return &api.BodyOutput[wire.LibvirtAnswer]{Body: s.Opts.LibvirtHook(ctx, in.Body)}, nil
}
