package blocks

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/state/retention"
)

// ListBlocksInput is the request of GET /v1/blocks.
type ListBlocksInput struct {
	api.ReadInput
	api.PageInput
	TargetInput
	ToVM      string `query:"to_vm" maxLength:"255" doc:"Filters on the traffic to this VM, by id or unique name"`
	ToAccount string `query:"to_account" maxLength:"255" doc:"Filters on the traffic to this account"`
	ToVMsOf   string `query:"to_vms_of" maxLength:"255" doc:"Filters on the traffic to single VMs of this account"`
	AllVMs    bool   `query:"all_vms" doc:"true: blocks on all VMs"`

	Reason string `query:"reason" maxLength:"64"`
	Actor  string `query:"actor" maxLength:"255" doc:"Only blocks that this caller created, as in user:ann, ann or root; me stands for the caller itself" example:"me"`
	wire.OfKind
	State    string `query:"state" enum:"pending,active,lifted,ended,all" default:"active"`
	Search   string `query:"search" maxLength:"255" doc:"Only blocks with this text in the id, target, reason, note or actor; blocks that include this address; and blocks on VMs that GET /v1/vms finds by this text"`
	Gone     string `query:"target_gone" enum:"true,false" doc:"true: only blocks on VMs that no longer exist; false: only the others"`
	Archived string `query:"target_archived" enum:"true,false" doc:"true: only blocks on archived VMs; false: only the others"`
	Waits    bool   `query:"waits" doc:"true: only blocks whose last change may be missing in the kernel of a node, see unconfirmed. There, the block may not be in force yet, or not be lifted yet"`
	Bans     string `query:"bans" maxLength:"64" doc:"Only bans inside this prefix. The state active then includes paused ones"`
	Order    string `query:"order" enum:"asc,desc" default:"asc" doc:"desc: the newest first"`

	Ban bans.Filter `query:"ban" enum:"true,false" doc:"true: only bans; false: everything else"`
}

// TargetInput names one target in the parameters of a request.
type TargetInput struct {
	VM      string `query:"vm" maxLength:"255" doc:"Blocks on this VM itself, by id or unique name"`
	Prefix  string `query:"prefix" maxLength:"64" doc:"Blocks on exactly this address or prefix"`
	Account string `query:"account" maxLength:"255" doc:"Blocks on this account itself"`
	List    string `query:"list" maxLength:"255" doc:"Blocks on this list"`
}

func (in TargetInput) target() wire.Target {
	return wire.Target{VM: in.VM, Prefix: in.Prefix, Account: in.Account, List: in.List}
}

// ListBlocks answers GET /v1/blocks.
func (s *Resource) ListBlocks(ctx context.Context, in *ListBlocksInput) (*api.StateOutput[wire.CountedPage[wire.Block]], error) {
	kind, desc := "block", in.Order == "desc"
	if desc {
		kind = "block-desc"
	}
	after, err := api.DecodeCursor(kind, in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	target, err := in.blockTarget(v)
	if err != nil {
		return nil, err
	}
	in.Actor = api.CallerOf(ctx).Named(in.Actor)
	query := *in
	query.PageInput = api.PageInput{}
	listing := lookup.NewListing(api.CallerOf(ctx), v, in.ReadInput, query)
	match := in.matcher(v, target, s.searches.Get(listing, in.Cursor, func() lookup.BlockSearch { return s.index.ForBlocks(ctx, in.Search) }))
	if in.Bans != "" {
		filter, err := parseBanFilter("query.bans", in.Bans)
		if err != nil {
			return nil, err
		}
		match = both(filter.matches, match)
	}
	if in.Waits {
		match = both(match, s.waits(ctx))
	}
	match = both(match, func(b *fsm.Block) bool { return api.CallerMayRead(ctx, b) })
	p := api.Page[*fsm.Block]{Kind: kind, Limit: in.Limit}
	last, _ := fsm.ParseBlockID(after)
	for b := range in.candidates(v, target, after) {
		number, _ := fsm.ParseBlockID(b.ID)
		past := after == "" || number > last && !desc || number < last && desc
		if past && match(b) && !p.Add(b.ID, func() *fsm.Block { return b }) {
			break
		}
	}
	total, counted := in.count(v)
	switch {
	case counted && api.ReadsAll(api.CallerOf(ctx).Scope): // callers with the scope billing do not see all blocks
	case after == "" && p.Next == nil:
		total = len(p.Items)
	default:
		total = s.totals.Get(listing, in.Cursor, func() int { return countMatching(in.candidates(v, target, ""), match) })
	}
	out := &api.StateOutput[wire.CountedPage[wire.Block]]{ReadHeaders: h}
	out.Body.Page = wire.Page[wire.Block]{Items: make([]wire.Block, len(p.Items)), Next: p.Next}
	out.Body.Total = total
	if len(p.Items) == 0 {
		return out, nil
	}
	replies := s.askBlocks(ctx, api.Each(p.Items, blockID))
	for i, b := range p.Items {
		out.Body.Items[i] = api.WireBlock(v, b)
		s.Tracker.Receipts(&out.Body.Items[i], b, replies)
	}
	return out, nil
}

func countMatching(blocks iter.Seq[*fsm.Block], match func(*fsm.Block) bool) (n int) {
	for b := range blocks {
		if match(b) {
			n++
		}
	}
	return n
}

// blockTarget returns the target of the filter, the zero Target if there is none.
func (in *ListBlocksInput) blockTarget(v *fsm.View) (fsm.Target, error) {
	sentTarget := in.target()
	sentTarget.ToVM, sentTarget.ToAccount, sentTarget.AllVMs = in.ToVM, in.ToAccount, in.AllVMs
	if sentTarget == (wire.Target{}) {
		return fsm.Target{}, nil
	}
	target, p := api.ParseBlockTarget("query", sentTarget)
	if p != nil {
		return fsm.Target{}, p
	}
	for field, ref := range map[string]*string{"target.vm": &target.VM, "target.to_vm": &target.ToVM} {
		if *ref == "" {
			continue
		}
		vm, ferr := v.ResolveVM(field, *ref)
		if ferr != nil {
			return fsm.Target{}, api.Refusal(ferr, api.TargetFields("query", sentTarget))
		}
		*ref = vm.ID
	}
	return target, nil
}

// count returns how many blocks a request selects by their state alone. counted is false if the request has other filters, or the state
// machine has no count for that state.
func (in *ListBlocksInput) count(v *fsm.View) (n int, counted bool) {
	if *in != (ListBlocksInput{ReadInput: in.ReadInput, PageInput: in.PageInput, State: in.State, Order: in.Order, Archived: in.Archived}) ||
		in.Archived == "true" {
		return 0, false
	}
	active, pending := v.CountActive(), v.CountPending()
	if in.Archived == "false" {
		active, pending = retention.CountBlocks(v)
	}
	switch in.State {
	case string(fsm.BlockActive):
		return active, true
	case string(fsm.BlockPending):
		return pending, true
	case "all":
		return v.CountBlocks(), in.Archived == ""
	}
	return 0, false
}

// candidates iterates over the blocks that the filters may select, in the order of the answer, after the given id ("" for all).
func (in *ListBlocksInput) candidates(v *fsm.View, target fsm.Target, after string) iter.Seq[*fsm.Block] {
	desc := in.Order == "desc"
	open := in.State == string(fsm.BlockActive) || in.State == string(fsm.BlockPending)
	if open && target != (fsm.Target{}) {
		on := slices.Collect(v.OpenOn(target)) // within each state, in the order of creation
		if desc {
			slices.Reverse(on)
		}
		return slices.Values(on)
	}
	if open && in.ToVMsOf != "" {
		var on []*fsm.Block
		for vm := range v.Receivers(fsm.Target{ToAccount: in.ToVMsOf}) {
			on = slices.AppendSeq(on, v.OpenOn(fsm.Target{ToVM: vm.ID}))
		}
		slices.SortFunc(on, func(a, b *fsm.Block) int { return cmp.Or(len(a.ID)-len(b.ID), cmp.Compare(a.ID, b.ID)) })
		if desc {
			slices.Reverse(on)
		}
		return slices.Values(on)
	}
	if desc {
		return v.BlocksBefore(after)
	}
	return v.Blocks(after)
}

// matcher returns the function that applies the filters.
func (in *ListBlocksInput) matcher(v *fsm.View, target fsm.Target, search lookup.BlockSearch) func(*fsm.Block) bool {
	wantGone, byName := in.Gone == "true", !strings.Contains(in.Actor, ":")
	anyOpen := in.Bans != "" && in.State == string(fsm.BlockActive)
	return func(b *fsm.Block) bool {
		return (in.State == "all" || string(b.State) == in.State || anyOpen && !b.State.Over()) &&
			in.Ban.Selects(b.IsBan()) &&
			(in.Reason == "" || b.Reason == in.Reason) &&
			(in.Actor == "" || b.Actor == in.Actor || byName && actors.IsCalled(b.Actor, in.Actor)) &&
			(in.Kind == "" || string(b.Kind) == in.Kind) &&
			(target == fsm.Target{} || b.Target == target) &&
			(in.ToVMsOf == "" || isToVMOf(v, b, in.ToVMsOf)) &&
			(in.Gone == "" || api.TargetGone(v, b) == wantGone) &&
			(in.Archived == "" || v.IsArchived(b.Target.Receiver().VM) == (in.Archived == "true")) &&
			search.Finds(v, b)
	}
}

func isToVMOf(v *fsm.View, b *fsm.Block, account string) bool {
	vm, known := v.VM(b.Target.ToVM)
	return known && vm.Owner == account
}

// askBlocks asks every member once for its reports on the blocks.
func (s *Resource) askBlocks(ctx context.Context, ids []string) []*receipts.Reply {
	return s.Tracker.Ask(ctx, fsm.Query{Blocks: ids}, "")
}

// GetBlockInput is the request of GET /v1/blocks/{id}.
type GetBlockInput struct {
	api.ReadInput
	ID string `path:"id" maxLength:"64" example:"b17"`
}

// GetBlock answers GET /v1/blocks/{id}.
func (s *Resource) GetBlock(ctx context.Context, in *GetBlockInput) (*api.RevisionOutput[wire.Block], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	b, err := readBlock(ctx, v, in.ID)
	if err != nil {
		return nil, err
	}
	out := &api.RevisionOutput[wire.Block]{ReadHeaders: h, ETag: api.ETag(b.Revision), Body: api.WireBlock(v, b)}
	replies := s.askBlocks(ctx, []string{b.ID})
	s.Tracker.Receipts(&out.Body, b, replies)
	out.Body.StillBlocked = s.stillBlocked(ctx, b, nil, replies)
	out.Body.Restriction = s.leftBy(ctx, b, nil, out.Body.StillBlocked)
	out.Body.Upstream = s.Opts.Upstream.Routes(ctx, s.Fleet(), b, 0)
	return out, nil
}

// readBlock returns a block that the caller may read.
func readBlock(ctx context.Context, v *fsm.View, id string) (*fsm.Block, error) {
	b, err := api.FindBlock(v, id)
	if err == nil && !api.CallerMayRead(ctx, b) {
		return nil, api.NotBillable(api.CallerOf(ctx), fsm.ScopeViewer, "path.id", id)
	}
	return b, err
}

// blockID returns the id of a block, as an argument for api.Each.
func blockID(b *fsm.Block) string { return b.ID }
