package httpapi

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

// listAccounts lists the accounts for which something is set.
func (s *vmsResource) listAccounts(ctx context.Context, in *listInput) (*stateOutput[wire.Page[wire.Account]], error) {
	v, h, err := s.knownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	p, err := Paginate(in.PageInput, "account", v.Accounts, func(a *fsm.Account) string { return a.ID },
		func(a *fsm.Account) wire.Account { return s.wireAccount(ctx, v, a) })
	return &stateOutput[wire.Page[wire.Account]]{h, p}, err
}

// wireAccount converts an account for the caller, with its services.
func (s *vmsResource) wireAccount(ctx context.Context, v *fsm.View, a *fsm.Account) wire.Account {
	out := wireAccount(v, a, callerOf(ctx).scope)
	out.Services = s.servicesOf(a.ID)
	out.Restriction = s.restrictionOf(&question{view: v, target: fsm.Target{Account: a.ID}, scope: callerOf(ctx).scope, members: s.silence()})
	return out
}

type getAccountInput struct {
	ReadInput
	ID string `path:"id" maxLength:"255" example:"acct-42"`
}

// getAccount also returns an account for which nothing is set, if it owns a VM or a service, or is blocked.
func (s *vmsResource) getAccount(ctx context.Context, in *getAccountInput) (*revisionOutput[wire.Account], error) {
	v, h, err := s.knownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	in.ID = text.Trim(in.ID)
	a, known := v.Account(in.ID)
	if !known {
		a = &fsm.Account{ID: in.ID}
	}
	out := &revisionOutput[wire.Account]{h, ETag(a.Revision), s.wireAccount(ctx, v, a)}
	if !known && out.Body.VMs == 0 && len(out.Body.Blocks)+len(out.Body.Services) == 0 {
		return nil, notFound("path.id", in.ID, "owns no VM, and nothing is set for it", "nothing is known of the account %q", Echo(in.ID))
	}
	return out, nil
}

type putAccountInput struct {
	WriteInput
	MatchInput
	ID   string `path:"id" maxLength:"255" example:"acct-42"`
	Body wire.AccountRequest
}

func (s *vmsResource) putAccount(ctx context.Context, in *putAccountInput) (*objectOutput[wire.Account], error) {
	rev, err := in.Revision()
	if err != nil {
		return nil, err
	}
	in.ID = text.Trim(in.ID)
	var current time.Time
	if a, ok := s.opts.Backend.View().Account(in.ID); ok {
		current = a.DoNotBlockUntil
	}
	if p := s.mayPostpone(callerOf(ctx), current, in.Body.DoNotBlockUntil); p != nil {
		return nil, p
	}
	op := fsm.PutAccount{ID: in.ID, DoNotBlockUntil: in.Body.DoNotBlockUntil, Note: in.Body.Note, IfRevision: rev}
	if callerOf(ctx).scope == ScopeBilling { // it can't read the note, so it must not replace it
		if op.Note != "" {
			return nil, notBillable(callerOf(ctx), ScopeOperator, "body.note", nil)
		}
		op.KeepNote = true
	}
	res, err := s.propose(ctx, in.WriteInput, op, sent{
		"id": at("path.id", in.ID), "note": at("body.note", nil), "if_revision": at("header.If-Match", in.IfMatch),
	})
	if err != nil {
		return nil, err
	}
	return &objectOutput[wire.Account]{Wrote(res, res.Account.Revision), s.wireAccount(ctx, s.opts.Backend.View(), res.Account)}, nil
}
