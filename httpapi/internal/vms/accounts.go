package vms

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// accountMatches reports whether an account's id or label contains a text in lower case. A label can't pose as an address.
func accountMatches(v *fsm.View, id, search string) bool {
	return api.ContainsFold(id, search) || api.ContainsFold(api.AccountLabel(v, id), search) && !lookup.Prefix(search).IsValid()
}

// wireAccount converts an account for the caller, with its services.
func (s *Resource) wireAccount(ctx context.Context, v *fsm.View, a *fsm.Account) wire.Account {
	out := api.WireAccount(v, a, api.CallerOf(ctx).Scope)
	out.Name = shared.ProfileOf(v, a.ID).Name
	out.Services = s.ServicesOf(a.ID)
	out.Restriction = s.RestrictionOf(&api.Question{View: v, Target: fsm.Target{Account: a.ID}, Scope: api.CallerOf(ctx).Scope,
		Members: s.Tracker.Unasked()})
	return out
}

type getAccountInput struct {
	api.ReadInput
	ID string `path:"id" maxLength:"255" example:"acct-42"`
}

// getAccount also returns an account for which nothing is set, if it owns a VM or a service, has a profile, or is blocked.
func (s *Resource) getAccount(ctx context.Context, in *getAccountInput) (*api.RevisionOutput[wire.Account], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	in.ID = text.Trim(in.ID)
	a, known := v.Account(in.ID)
	if !known {
		a = &fsm.Account{ID: in.ID}
	}
	out := &api.RevisionOutput[wire.Account]{ReadHeaders: h, ETag: api.ETag(a.Revision), Body: s.wireAccount(ctx, v, a)}
	_, hasProfile := shared.Profiles.Object(v, shared.ProfileID(in.ID))
	if !known && !hasProfile && out.Body.VMs == 0 && len(out.Body.Blocks)+len(out.Body.Services) == 0 {
		return nil, api.NotFound("path.id", in.ID, "owns no VM, and nothing is set for it", "nothing is known of the account %q", api.Echo(in.ID))
	}
	return out, nil
}

type putAccountInput struct {
	api.WriteInput
	api.MatchInput
	ID   string `path:"id" maxLength:"255" example:"acct-42"`
	Body wire.AccountRequest
}

// accountRevision returns the revision that a write is meant for. As for quotas, the ETag "0" requires that nothing is set yet.
func (s *Resource) accountRevision(ctx context.Context, in *putAccountInput) (uint64, error) {
	if in.IfMatch != `"0"` {
		return in.Revision()
	}
	v, err := s.StrongView(ctx) // the colleague may have used another node
	if err != nil {
		return 0, err
	}
	if _, exists := v.Account(in.ID); exists && !s.Fleet().Answered(ctx, in.Key) {
		return 0, api.Refuse(wire.CodeRevision, "the account has changed since you read it; read it again")
	}
	return 0, nil
}

func (s *Resource) putAccount(ctx context.Context, in *putAccountInput) (*api.ObjectOutput[wire.Account], error) {
	in.ID = text.Trim(in.ID)
	rev, err := s.accountRevision(ctx, in)
	if err != nil {
		return nil, err
	}
	var current time.Time
	if a, ok := s.Opts.Backend.View().Account(in.ID); ok {
		current = a.DoNotBlockUntil
	}
	if p := s.mayPostpone(api.CallerOf(ctx), current, in.Body.DoNotBlockUntil); p != nil {
		return nil, p
	}
	op := fsm.PutAccount{ID: in.ID, DoNotBlockUntil: in.Body.DoNotBlockUntil, Note: in.Body.Note, IfRevision: rev}
	if api.CallerOf(ctx).Scope == fsm.ScopeBilling { // it can't read the note, so it must not replace it
		if op.Note != "" {
			return nil, api.NotBillable(api.CallerOf(ctx), fsm.ScopeOperator, "body.note", nil)
		}
		op.KeepNote = true
	}
	res, err := s.Propose(ctx, in.WriteInput, op, api.Fields{
		"id": api.At("path.id", in.ID), "note": api.At("body.note", nil), "if_revision": api.At("header.If-Match", in.IfMatch),
	})
	if err != nil {
		return nil, err
	}
	return &api.ObjectOutput[wire.Account]{WriteHeaders: api.Wrote(res, res.Account.Revision), Body: s.wireAccount(ctx, s.Opts.Backend.View(),
		res.Account)}, nil
}
