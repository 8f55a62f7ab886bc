package blocks

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func (s *Resource) exemptionRoutes() []api.Route {
	const path = "/v1/exemptions"
	codes := []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeTooMany}
	return []api.Route{
		api.NewRoute(api.Operation{Method: http.MethodGet, Path: path, ID: "list-exemptions", Scope: fsm.ScopeViewer,
			Summary: "List who is exempt from what: grace periods, exceptions, allowed addresses and protected VMs; billing sees its own",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous}},
			s.listExemptions, api.BillingInPart),
		api.NewRoute(api.Operation{Method: http.MethodPost, Path: path, ID: "add-exemption", Scope: fsm.ScopeSupport,
			Summary: "Exempt a VM, an account or an address from present and future blocks for one cause",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeTooWide}},
			s.addExemption),
		api.NewRoute(api.Operation{Method: http.MethodPatch, Path: path + "/{id}", ID: "patch-exemption", Scope: fsm.ScopeOperator,
			Summary: "Change the end or the note of an exemption", Codes: codes},
			s.patchExemption),
		api.NewRoute(api.Operation{Method: http.MethodDelete, Path: path + "/{id}", ID: "delete-exemption", Scope: fsm.ScopeOperator,
			Summary: "End an exemption; the blocks that it has paused return now", Codes: codes},
			s.deleteExemption),
	}
}

type exemptionOutput struct {
	Status int
	api.WriteHeaders
	Body wire.ExemptionResult
}

type addExemptionInput struct {
	api.WriteInput
	api.WaitInput
	Body wire.ExemptionRequest
}

func (s *Resource) addExemption(ctx context.Context, in *addExemptionInput) (*exemptionOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	v, err := s.StrongView(ctx)
	if err != nil {
		return nil, err
	}
	op, p := grantOp(api.CallerOf(ctx), v, &in.Body)
	if p == nil {
		p = s.checkLength(ctx, v, &fsm.Exemption{Subject: op.Subject, From: op.From, EndsAt: op.EndsAt}, op.Duration)
	}
	if p == nil {
		p = cmp.Or(s.checkCanApply(ctx, v, op), s.checkRouters(ctx, v, op), s.checkNotShorter(ctx, v, op))
	}
	if p != nil {
		return nil, p
	}
	fields := exemptionFields("", &in.Body.ExemptionChange)
	fields["target.vm"], fields["subject"] = api.At("body.subject.vm", in.Body.Subject.VM), api.At("body.subject", in.Body.Subject.String())
	fields["reason"], fields["ports"] = api.At("body.reason", in.Body.Reason), api.At("body.ports", nil)
	res, err := s.Propose(ctx, in.WriteInput, op, fields)
	if err != nil {
		return nil, err
	}
	out := s.exemptionResult(ctx, v, res, wait)
	out.Status = max(out.Status, http.StatusCreated)
	return out, nil
}

// checkCanApply refuses to exempt a VM or an account from a list whose feed leaves out the fleet's addresses, unless a block on all
// VMs names it as its senders. The exemption would only take the subject's own addresses out of that list. It also refuses to exempt an
// address from a list that only filters use, unless it passes one of them.
func (s *Resource) checkCanApply(ctx context.Context, v *fsm.View, op fsm.GrantExemption) *wire.Problem {
	l, content, isList := v.List(op.From.On.List)
	if !isList {
		return nil
	}
	use := v.UseOfList(l.Name)
	onlyFilters := len(use.All()) > 0 && len(use.Blocking) == 0
	switch {
	case op.Subject.Prefix.IsValid() && onlyFilters:
		return s.checkPassesFilter(ctx, v, op, use)
	case op.Subject.Prefix.IsValid(), !l.Source.OutsideOnly, len(use.ForAllVMs) > 0:
		return nil
	}
	subject := op.Subject
	if vm, refused := v.ResolveVM("vm", subject.VM); subject.VM != "" && refused == nil {
		subject.VM = vm.ID
	}
	if slices.ContainsFunc(addressesOf(v, subject), content.Overlaps) { // it got the address after the last load
		return nil
	}
	if onlyFilters {
		return api.RefuseField("body.list", l.Name, "is blocked only for single VMs or accounts, so this exemption would change nothing; "+
			"lift such a block instead")
	}
	return api.RefuseField("body.list", l.Name, "has only outside addresses, so this exemption would change nothing; exempt the outside "+
		"address that has to get through instead, or block the list with --all-vms --from-list")
}

// checkPassesFilter refuses the exemption of an address that can't pass any filter of a list.
func (s *Resource) checkPassesFilter(ctx context.Context, v *fsm.View, op fsm.GrantExemption, use fsm.ListUse) *wire.Problem {
	if len(use.ForAllVMs) == 0 {
		return api.RefuseField("body.list", op.From.On.List, "is used only by customers' filters, and no address can be exempt from those; "+
			"change the filter or the list instead")
	}
	res, _ := v.Try(fsm.Command{Actor: api.CallerOf(ctx).Actor, Time: s.Now(), Op: op})
	if res.Exemption != nil && !res.Exemption.PassesFilters {
		return api.RefuseField("body.list", op.From.On.List, "is used only by filters, and no address can be exempt from those "+
			"until the upgrade is final; see palisade upgrade")
	}
	return nil
}

// checkNotShorter refuses a grant that would replace a longer exemption, of which the caller may not know.
func (s *Resource) checkNotShorter(ctx context.Context, v *fsm.View, op fsm.GrantExemption) *wire.Problem {
	res, _ := v.Try(fsm.Command{Actor: api.CallerOf(ctx).Actor, Time: s.Now(), Op: op})
	if res.Exemption == nil || res.Exemption.EndsAt.IsZero() {
		return nil
	}
	if old, known := v.Exemption(res.Exemption.ID); known && (old.EndsAt.IsZero() || old.EndsAt.After(res.Exemption.EndsAt)) {
		return api.Refuse(wire.CodeConflict, "%s has granted this for longer already; to shorten it, edit exemption %s", old.Actor, old.ID)
	}
	return nil
}

// checkRouters refuses an exemption from a part of a block that routers enforce too.
func (s *Resource) checkRouters(ctx context.Context, v *fsm.View, op fsm.GrantExemption) *wire.Problem {
	e := &fsm.Exemption{Subject: op.Subject, From: op.From}
	if vm, refused := v.ResolveVM("vm", op.Subject.VM); op.Subject.VM != "" && refused == nil {
		e.Subject.VM = vm.ID
	}
	for _, b := range v.BlocksReaching(e.Subject) {
		if _, parts := v.ExemptPart(e, b); len(parts) > 0 && len(s.Opts.Upstream.Routes(ctx, s.Fleet(), b, 0)) > 0 {
			return api.RefuseField("body.subject", nil, "routers outside the fleet enforce block %s too, and have no exceptions", b.ID)
		}
	}
	return nil
}

func exemptionFields(id string, c *wire.ExemptionChange) api.Fields {
	return api.Fields{
		"id": api.At("path.id", id), "if_revision": api.At("header.If-Match", nil),
		"until": api.At("body.until", c.Until), "duration": api.At("body.duration", c.Duration), "note": api.At("body.note", nil),
	}
}

type patchExemptionInput struct {
	api.WriteInput
	api.ChangeInput
	ID   string `path:"id" maxLength:"300" example:"e17"`
	Body wire.ExemptionChange
}

func (s *Resource) patchExemption(ctx context.Context, in *patchExemptionInput) (*exemptionOutput, error) {
	wait, revision, err := in.Change()
	if err != nil {
		return nil, err
	}
	v, e, err := s.changeableExemption(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	length, p := exemptionLength(&in.Body)
	switch {
	case p != nil:
	case in.Body == wire.ExemptionChange{}:
		p = api.RefuseField("body", nil, "nothing to change: give until, duration or note")
	case e != nil && (length != 0 || !in.Body.Until.IsZero()):
		p = s.checkLength(ctx, v, &fsm.Exemption{Subject: e.Subject, From: e.From, EndsAt: in.Body.Until}, length)
	}
	if p != nil {
		return nil, p
	}
	op := fsm.ChangeExemption{ID: in.ID, IfRevision: revision, EndsAt: in.Body.Until, Duration: length, Note: in.Body.Note}
	res, err := s.Propose(ctx, in.WriteInput, op, exemptionFields(in.ID, &in.Body))
	if err != nil {
		return nil, err
	}
	return s.exemptionResult(ctx, v, res, wait), nil
}

type deleteExemptionInput struct {
	api.WriteInput
	api.ChangeInput
	api.ForceInput
	ID string `path:"id" maxLength:"300" example:"e17"`
}

func (s *Resource) deleteExemption(ctx context.Context, in *deleteExemptionInput) (*exemptionOutput, error) {
	wait, revision, err := in.Change()
	if err != nil {
		return nil, err
	}
	v, e, err := s.changeableExemption(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	res, err := s.Propose(ctx, in.With(in.ForceInput), v.EndOp(in.ID, revision), exemptionFields(in.ID, &wire.ExemptionChange{}))
	if err != nil {
		return nil, err
	}
	if res.Exemption == nil { // it was stored as an object
		res.Exemption = e
	}
	return s.exemptionResult(ctx, v, res, wait), nil
}

// changeableExemption returns an exemption that the caller may change. It is nil if there is none: the log then refuses the op, or repeats
// its answer to an earlier attempt.
func (s *Resource) changeableExemption(ctx context.Context, id string) (*fsm.View, *fsm.Exemption, error) {
	if source, name, _ := strings.Cut(id, ":"); source == "protected" || source == "policy" {
		return nil, nil, api.Refuse(wire.CodeConflict, "this is a setting that an admin ends with: palisade %s rm %s", source, api.Echo(name))
	}
	v, err := s.StrongView(ctx)
	if err != nil {
		return nil, nil, err
	}
	e, known := v.Exemption(id)
	if c := api.CallerOf(ctx); known && e.NewBlocksOnly && !api.Allows(c.Scope, fsm.ScopeAdmin) {
		return nil, nil, api.TooNarrow(c, "to change do_not_block_until", api.Covering(fsm.ScopeAdmin))
	}
	return v, e, nil
}

// exemptionResult answers a write of an exemption. If requested, it first waits for the receipts of the blocks whose effect has changed.
func (s *Resource) exemptionResult(ctx context.Context, before *fsm.View, res fsm.Result, wait time.Duration) *exemptionOutput {
	after, e := s.Opts.Backend.View(), res.Exemption
	changed, confirmed := s.written(ctx, res, changedBy(before, after, e, res.Index), wait) // first, so that the verdict has the receipts
	out := &exemptionOutput{Status: http.StatusOK, WriteHeaders: api.Wrote(res, e.Revision), Body: s.exemptionOutcome(ctx, after, e)}
	out.Body.Changed = changed
	if !confirmed {
		out.Status = http.StatusAccepted
	}
	return out
}

// exemptionOutcome describes an exemption and its subject in the state after a write.
func (s *Resource) exemptionOutcome(ctx context.Context, after *fsm.View, e *fsm.Exemption) wire.ExemptionResult {
	out := wire.ExemptionResult{Exemption: api.ExemptionOf(after, e)}
	if _, exists := after.Exemption(e.ID); exists {
		out.Exemption = describeExemption(after, e)
	}
	q := &api.Question{View: after, Target: e.Subject, Scope: api.CallerOf(ctx).Scope, Members: s.Tracker.Unasked()}
	out.Restriction = s.restrictionAfter(q, nil)
	if out.Restriction == nil && e.Subject.Prefix.IsValid() {
		out.Remaining = activeWithin(after, e.Subject.Prefix, func(*fsm.Block) bool { return false })
	}
	return out
}

// changedBy returns the blocks whose effect the write of an exemption at a log index has changed.
func changedBy(before, after *fsm.View, e *fsm.Exemption, index uint64) (blocks []*fsm.Block) {
	for _, old := range before.BlocksReaching(e.Subject) {
		b, known := after.Block(old.ID)
		if known && (b.Revision == index || b.Target.AllVMs && e.AppliesTo(b)) && isInvolved(after, e, b) {
			blocks = append(blocks, b)
		}
	}
	return slices.Clip(blocks[:min(len(blocks), maxListedBlocks)])
}

// previewExemption returns the outcome of a dry run.
func (s *Resource) previewExemption(ctx context.Context, before *fsm.View, c fsm.Command, res fsm.Result) *wire.ExemptionResult {
	after := before.After(c)
	out := s.exemptionOutcome(ctx, after, res.Exemption)
	changed := changedBy(before, after, res.Exemption, res.Index)
	out.Changed = api.Each(changed, func(b *fsm.Block) wire.Block { return api.WireBlock(after, b) })
	return &out
}
