package blocks

import (
	"context"
	"net/http"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

func (s *Resource) unblockRoutes() []api.Route {
	operation := func(verb string, scope fsm.Scope, summary string, codes ...wire.Code) api.Operation {
		return api.Operation{
			Method: http.MethodPost, Path: "/v1/blocks/{id}/" + verb, ID: verb + "-block", Scope: scope, Summary: summary,
			Codes: append(codes, wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeDoNotBlock),
		}
	}
	return []api.Route{
		api.NewRoute(operation("unblock", fsm.ScopeSupport,
			"Unblock now, at a time or for a while: the whole target, or only one VM or address",
			wire.CodeVMNotFound, wire.CodeAmbiguous), s.unblock, api.BillingInPart),
		api.NewRoute(operation("undo", fsm.ScopeSupport, "Take back your unblock within 15 minutes; the block keeps its id and its author",
			wire.CodeGuardConflict, wire.CodeTooMany), s.undo, api.BillingInPart),
		api.NewRoute(operation("resume", fsm.ScopeOperator, "End a grace period or an exception early",
			wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeTooMany), s.resume),
	}
}

type unblockInput struct {
	api.WriteInput
	api.ChangeInput
	ID   string `path:"id" maxLength:"64" example:"b17"`
	Body wire.UnblockRequest
}

// currentBlock returns a block as the leader has it, because the rules of an unblock depend on fields that can change.
func (s *Resource) currentBlock(ctx context.Context, id string) (*fsm.View, *fsm.Block, error) {
	v, err := s.StrongView(ctx)
	if err != nil {
		return nil, nil, err
	}
	b, err := readBlock(ctx, v, id)
	return v, b, err
}

func (s *Resource) unblock(ctx context.Context, in *unblockInput) (*blockOutput, error) {
	wait, revision, err := in.Change()
	if err != nil {
		return nil, err
	}
	v, b, err := s.currentBlock(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	u, p := newUnblock(v, b, &in.Body)
	if p == nil && !s.Fleet().Answered(ctx, in.Key) {
		p = s.checkUnblock(ctx, v, b, u.Unblock)
	}
	if p != nil {
		return nil, p
	}
	u.IfRevision = revision
	fields := api.Fields{
		"id": api.At("path.id", in.ID), "if_revision": api.At("header.If-Match", in.IfMatch), "only": api.At("body.only", in.Body.Only),
		"at": api.At("body.at", in.Body.At), "until": api.At("body.until", in.Body.Until), "duration": api.At("body.duration", in.Body.Duration),
		"note": api.At("body.note", nil),
	}
	if in.DryRun {
		if err := s.PermitWrite(ctx, in.WriteInput, u.Unblock); err != nil {
			return nil, err
		}
		return nil, s.previewUnblock(ctx, v, &u, fields)
	}
	res, err := s.Propose(ctx, in.WriteInput, u.Unblock, fields)
	if err != nil {
		return nil, err
	}
	return s.unblockResult(ctx, res, &u, wait), nil
}

func (s *Resource) unblockResult(ctx context.Context, res fsm.Result, u *unblock, wait time.Duration) *blockOutput {
	replies := s.Tracker.Unasked()
	if wait != 0 {
		replies = s.Tracker.Await(ctx, res.Index, []*fsm.Block{res.Block}, receipts.Within(wait))
	}
	body := s.describeUnblock(ctx, s.Opts.Backend.View(), res.Block, u, replies)
	status := http.StatusOK
	if complete := s.Tracker.Receipts(&body, res.Block, replies); wait != 0 && (!complete || mayStillEnforce(body.StillBlocked)) {
		status = http.StatusAccepted
	}
	return &blockOutput{Status: status, WriteHeaders: api.Wrote(res, res.Block.Revision), Body: body}
}

type undoInput struct {
	api.WriteInput
	api.ChangeInput
	api.ForceInput
	ID string `path:"id" maxLength:"64" example:"b17"`
}

func (s *Resource) undo(ctx context.Context, in *undoInput) (*blockOutput, error) {
	_, b, err := s.currentBlock(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	// Otherwise support could put back a block that billing has lifted after a payment, and billing could end a grace period.
	c, by := api.CallerOf(ctx), b.LiftedBy
	if by == "" && b.Override != nil {
		by = b.Override.By
	}
	if by != "" && by != c.Actor && !api.Allows(c.Scope, fsm.ScopeAdmin) && !s.Fleet().Answered(ctx, in.Key) {
		return nil, api.Refuse(wire.CodeForbidden, "%s made the last change of block %s; only they or an admin can undo it", by, b.ID)
	}
	return s.changeBlock(ctx, &oneBlockInput{WriteInput: in.With(in.ForceInput), ChangeInput: in.ChangeInput, ID: in.ID},
		func(revision uint64) fsm.Op { return fsm.UndoUnblock{ID: in.ID, IfRevision: revision} })
}

type resumeInput struct {
	api.ForceInput
	api.WriteInput
	api.ChangeInput
	ID   string `path:"id" maxLength:"64" example:"b17"`
	Body wire.ResumeRequest
}

func (s *Resource) resume(ctx context.Context, in *resumeInput) (*blockOutput, error) {
	v, b, err := s.currentBlock(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	u, p := newUnblock(v, b, &wire.UnblockRequest{Only: in.Body.Only})
	if p != nil {
		return nil, p
	}
	return s.changeBlock(ctx, &oneBlockInput{WriteInput: in.With(in.ForceInput), ChangeInput: in.ChangeInput, ID: in.ID},
		func(revision uint64) fsm.Op { return fsm.ResumeBlock{ID: in.ID, IfRevision: revision, Only: u.Only} })
}
