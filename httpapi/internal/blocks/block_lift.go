package blocks

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// NoteInput is the note of a request that lifts blocks and has no body.
type NoteInput struct {
	Note string `query:"note" maxLength:"1024" doc:"Why, for the staff; the blocks keep it as unblock_note"`
}

// checkLiftNote tries one lift of a batch. Otherwise a refused note would look as if somebody else had lifted all the blocks.
func (s *Resource) checkLiftNote(ctx context.Context, v *fsm.View, op fsm.LiftBlock) *fsm.Error {
	if op.Note == "" {
		return nil
	}
	command := s.Command(ctx, "", op)
	command.Time = s.Now()
	res, _ := v.Try(command)
	return res.Err
}

type liftReasonInput struct {
	api.WriteInput
	api.WaitInput
	TargetInput
	NoteInput
	Reason string `query:"reason" required:"true" minLength:"1" maxLength:"64" doc:"Only blocks with this reason are lifted"`
	Actor  string `query:"actor" maxLength:"255" doc:"Only blocks that this caller created are lifted; me stands for the caller itself" example:"token:billing"`
	VMs    string `query:"vms" enum:"true,false" default:"false" doc:"With account: the blocks on the VMs of the account are lifted, too"`
}

type liftReasonOutput struct {
	Status int
	api.WriteHeaders
	Body wire.Page[wire.Block]
}

// liftReason lifts the blocks with one reason on exactly one target, or on an account and its VMs: all of them, or those that one caller
// created.
func (s *Resource) liftReason(ctx context.Context, in *liftReasonInput) (*liftReasonOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	t, p := api.ParseTarget("query", in.target())
	if p != nil {
		return nil, p
	}
	actor, err := actors.ResolveCaller(s.Opts.Backend.View(), api.CallerOf(ctx).Named(in.Actor))
	if err != nil {
		return nil, api.RefuseField("query.actor", in.Actor, "%s", err)
	}
	in.Actor = actor
	l := lift{LiftReason: fsm.LiftReason{Target: t, Reason: in.Reason}, actor: in.Actor, vms: in.VMs == "true", note: in.Note}
	if l.vms && t.Account == "" {
		return nil, api.ProblemAt(wire.CodeInvalid, api.At("query.vms", in.VMs), "query.vms: goes with account alone")
	}
	fields := api.TargetFields("query", in.target())
	fields["reason"] = api.At("query.reason", in.Reason)
	fields["actor"] = api.At("query.actor", in.Actor)
	fields["note"] = api.At("query.note", nil)
	fields[api.LiftsTarget] = wire.FieldError{}
	res, err := s.liftOf(ctx, in.WriteInput, &l, fields)
	if err != nil {
		return nil, err
	}
	blocks := api.Each(res.Items, func(r fsm.Result) *fsm.Block { return r.Block })
	out := &liftReasonOutput{Status: http.StatusOK, WriteHeaders: api.Wrote(res, 0)}
	items, all := s.written(ctx, res, blocks, wait)
	out.Body.Items = items
	if !all {
		out.Status = http.StatusAccepted
	}
	return out, nil
}

// onForgottenVM reports whether the target is a VM that was removed from the registry but still has open blocks. LiftReason fails for such
// a VM, so its blocks must be lifted by id.
func onForgottenVM(v *fsm.View, t fsm.Target) bool {
	if _, refused := v.ResolveVM("vm", t.VM); t.VM == "" || refused == nil || refused.Code != fsm.CodeNotFound {
		return false
	}
	for range v.OpenOn(t) {
		return true
	}
	return false
}

// lift says which blocks of one reason are lifted.
type lift struct {
	fsm.LiftReason
	actor string // only blocks that this caller created; "": all
	vms   bool   // the target is an account: also blocks on its VMs
	note  string
}

// liftOf lifts the blocks that l selects. If there are none, nothing is written, so that the same idempotency key can lift a block that
// comes later.
func (s *Resource) liftOf(ctx context.Context, in api.WriteInput, l *lift, fields api.Fields) (fsm.Result, error) {
	if err := api.Permit(api.CallerOf(ctx), l.LiftReason, nil); err != nil {
		return fsm.Result{}, err
	}
	if p := api.CheckKey(in.Key); p != nil {
		return fsm.Result{}, p
	}
	res, err := s.liftAsked(ctx, in, l)
	if err != nil || res.Err == nil {
		return res, err
	}
	fields["key"] = api.At("header.Idempotency-Key", in.Key)
	p := api.Refusal(res.Err, fields)
	if in.DryRun {
		return fsm.Result{}, &preview{wire.Preview{Would: wire.Outcome{Status: p.Status, Problem: p}}}
	}
	return fsm.Result{}, p
}

// liftAsked calls tryLiftOf, and once more if the idempotency key was used for another command. A refusal is in the result.
func (s *Resource) liftAsked(ctx context.Context, in api.WriteInput, l *lift) (fsm.Result, error) {
	res, err := s.tryLiftOf(ctx, in, l)
	if err == nil && api.KeyReused(res) {
		// An earlier attempt of the same request may have lifted the blocks just now. Then the second call finds its result.
		res, err = s.tryLiftOf(ctx, in, l)
	}
	return res, err
}

// tryLiftOf looks the blocks up and lifts them by their ids, because no command of the log selects them by actor or by the account of their
// VM. Target, reason and actor of a block never change, so the selection is still right when the command is applied.
func (s *Resource) tryLiftOf(ctx context.Context, in api.WriteInput, l *lift) (fsm.Result, error) {
	v, err := s.StrongView(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	t := l.Target
	if t.VM != "" && !onForgottenVM(v, t) {
		vm, refused := v.ResolveVM("target.vm", t.VM)
		if refused != nil {
			return fsm.Result{Err: refused}, nil //nolint:nilerr // as the log answers a refusal
		}
		t.VM = vm.ID
	}
	targets := append([]fsm.Target{t}, replaced(v, t)...)
	if l.vms {
		for vm := range v.VMsOf(t.Account) {
			targets = append(targets, fsm.Target{VM: vm.ID})
		}
	}
	selected := func(b *fsm.Block) bool {
		return b.Reason == l.Reason && (l.actor == "" || b.Actor == l.actor) && slices.Contains(targets, b.Target)
	}
	// A retry would find no blocks and send another command. So a known key is looked up first.
	if in.Key != "" && !in.DryRun {
		caller := api.CallerOf(ctx).Actor
		done, known := v.Remembered(caller, api.PresentKey(v, s.Clock(), caller, in.Key, ""))
		done.Items = lifted(done.Items, selected)
		if known && len(done.Items) > 0 {
			done.Replayed = true
			return api.PresentResult(v, done), nil
		}
	}
	var lifts fsm.Batch
	for _, target := range targets {
		for b := range v.OpenOn(target) {
			if selected(b) {
				lifts.Ops = append(lifts.Ops, fsm.LiftBlock{ID: b.ID, Note: l.note})
			}
		}
	}
	nothing := func() fsm.Result {
		if l.actor != "" {
			return fsm.Result{Err: &fsm.Error{Code: fsm.CodeNotFound, Field: "actor",
				Detail: fmt.Sprintf("%q has no block on %s for the reason %q", l.actor, t, l.Reason)}}
		}
		return fsm.Result{Err: &fsm.Error{Code: fsm.CodeNotFound, Field: "reason",
			Detail: fmt.Sprintf("no block on %s has the reason %q%s", t, l.Reason, elsewhere(ctx, v, t, l.Reason))}}
	}
	switch n := len(lifts.Ops); {
	case n == 0:
		return nothing(), nil
	case n > fsm.MaxBatchOps:
		return fsm.Result{Err: &fsm.Error{Code: fsm.CodeInvalid, Field: "target",
			Detail: fmt.Sprintf("%d blocks would be lifted, at most %d are in one step; lift them by id", n, fsm.MaxBatchOps)}}, nil
	}
	if refused := s.checkLiftNote(ctx, v, lifts.Ops[0].(fsm.LiftBlock)); refused != nil {
		return fsm.Result{Err: refused}, nil //nolint:nilerr // as the log answers a refusal
	}
	if in.DryRun {
		return fsm.Result{}, s.Preview(ctx, lifts, false, api.Fields{})
	}
	res, err := s.Commit(ctx, in.Key, lifts)
	if err != nil || res.Err != nil {
		return res, err
	}
	if res.Replayed {
		res = s.RefreshResult(ctx, res)
	}
	if res.Items = lifted(res.Items, selected); len(res.Items) == 0 { // somebody else has lifted them
		return nothing(), nil
	}
	return res, nil
}

// replaced returns the VMs that the target VM continues, or may be found to continue. A lift also ends their blocks with the same reason.
// Otherwise somebody could later transfer those blocks to the new VM, and cut off a customer who has paid.
func replaced(v *fsm.View, t fsm.Target) (gone []fsm.Target) {
	for _, id := range shared.PossiblePredecessors(v, t.VM) {
		_, followed := shared.Replacement(v, id) // a migration may leave its source defined
		if earlier, known := v.VM(id); known && (earlier.State == fsm.VMGone || followed) {
			gone = append(gone, fsm.Target{VM: id})
		}
	}
	return gone
}

// elsewhere describes a block with the same reason on something related to the target: the account of a VM, one of its addresses, an
// earlier VM with the same name, a VM of an account, or a filter. It returns "" if there is none. Whoever unblocks a customer who has paid
// may have to lift that block instead.
func elsewhere(ctx context.Context, v *fsm.View, t fsm.Target, reason string) string {
	find := func(t fsm.Target) *fsm.Block {
		for b := range v.OpenOn(t) {
			if b.Reason == reason {
				return b
			}
		}
		return nil
	}
	if vm, ok := v.VM(t.VM); ok && vm.Owner != "" {
		if b := find(fsm.Target{Account: vm.Owner}); b != nil {
			return fmt.Sprintf("; block %s on its account %s does", b.ID, vm.Owner)
		}
	}
	roles := []fsm.Role{fsm.RoleTarget, fsm.RoleAnyVM, fsm.RoleReceiver}
	if t.Prefix.IsValid() {
		roles = append(roles, fsm.RoleSender)
	}
	stops := slices.DeleteFunc(v.Stopping(t, roles...), func(s fsm.Stop) bool { return s.Block.Reason != reason })
	if vm, ok := v.VM(t.VM); ok && len(stops) > 0 && stops[0].Role == fsm.RoleTarget {
		return fmt.Sprintf("; block %s on %s does", stops[0].Block.ID, appliesBy(vm, stops[0].Block))
	}
	if vm, ok := v.VM(t.VM); ok && vm.Name != "" {
		for earlier := range v.VMsNamed(vm.Name) {
			if b := find(fsm.Target{VM: earlier.ID}); b != nil && earlier.State == fsm.VMGone && earlier != vm {
				return fmt.Sprintf("; block %s does on VM %s, which had the same name and is gone", b.ID, earlier.ID)
			}
		}
	}
	if t.Account != "" {
		for vm := range v.VMsOf(t.Account) {
			if b := find(fsm.Target{VM: vm.ID}); b != nil {
				return fmt.Sprintf("; block %s on its VM %s does, and vms=true (--vms) lifts those, too", b.ID, cmp.Or(vm.Name, vm.ID))
			}
		}
	}
	return liftedByID(slices.DeleteFunc(stops, func(s fsm.Stop) bool { return !api.CallerMayRead(ctx, s.Block) }))
}

// liftedByID names the blocks that stop packets of a target although they are not on it, such as its filters. It returns "" for none.
func liftedByID(stops []fsm.Stop) string {
	const named = 16 // the most filters that one target can have
	if len(stops) == 0 {
		return ""
	}
	var ids []string
	for _, s := range stops {
		if s.Role == stops[0].Role {
			ids = append(ids, s.Block.ID)
		}
	}
	what := map[fsm.Role]string{
		fsm.RoleTarget: "other blocks that include it", fsm.RoleAnyVM: "blocks on all VMs",
		fsm.RoleReceiver: "filters that keep senders away from it", fsm.RoleSender: "filters that keep it away from VMs",
	}[stops[0].Role]
	return fmt.Sprintf("; %s do, and are lifted by id: %s", what, text.FirstFew(ids, named, ", "))
}

// lifted returns the results of selected blocks that were lifted.
func lifted(items []fsm.Result, selected func(*fsm.Block) bool) (done []fsm.Result) {
	for _, r := range items {
		if r.Err == nil && r.Block != nil && selected(r.Block) {
			done = append(done, r)
		}
	}
	return done
}
