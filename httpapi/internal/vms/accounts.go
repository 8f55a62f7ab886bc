package vms

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

type listAccountsInput struct {
	api.ReadInput
	api.PageInput
	All    bool   `query:"all" doc:"Also those for which nothing is set, if they own a VM or a service"`
	Search string `query:"search" maxLength:"255" doc:"Only those whose id or label contains this text, in any case"`
}

// listAccounts lists the accounts for which something is set, or all.
func (s *Resource) listAccounts(ctx context.Context, in *listAccountsInput) (*api.StateOutput[wire.Page[wire.Account]], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	list := func(after string) iter.Seq[string] { return slices.Values(s.accountIDs(v, in, after)) }
	p, err := api.Paginate(in.PageInput, "account", list, func(id string) string { return id }, func(id string) wire.Account {
		a, known := v.Account(id)
		if !known {
			a = &fsm.Account{ID: id}
		}
		return s.wireAccount(ctx, v, a)
	})
	return &api.StateOutput[wire.Page[wire.Account]]{ReadHeaders: h, Body: p}, err
}

// accountIDs returns sorted ids that are greater than after: more than one page of them, if there are that many.
func (s *Resource) accountIDs(v *fsm.View, in *listAccountsInput, after string) (ids []string) {
	search, taken := strings.ToLower(text.Trim(in.Search)), 0
	take := func(id string) (more bool) {
		if id > after && accountMatches(v, id, search) {
			ids, taken = append(ids, id), taken+1
		}
		return taken <= in.Limit
	}
	for a := range v.Accounts(after) {
		if !take(a.ID) {
			break
		}
	}
	taken = 0
	if !in.All {
		return ids
	}
	v.Owners(after)(take)
	for _, service := range s.AllServices() {
		take(service.Account)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// accountMatches reports whether an account's id or label contains a text in lower case. A label can't pose as an address.
func accountMatches(v *fsm.View, id, search string) bool {
	return api.ContainsFold(id, search) || api.ContainsFold(api.AccountLabel(v, id), search) && !lookup.Prefix(search).IsValid()
}

// wireAccount converts an account for the caller, with its services.
func (s *Resource) wireAccount(ctx context.Context, v *fsm.View, a *fsm.Account) wire.Account {
	out := api.WireAccount(v, a, api.CallerOf(ctx).Scope)
	out.Services = s.ServicesOf(a.ID)
	out.Restriction = s.RestrictionOf(&api.Question{View: v, Target: fsm.Target{Account: a.ID}, Scope: api.CallerOf(ctx).Scope,
		Members: s.Tracker.Unasked()})
	return out
}

type getAccountInput struct {
	api.ReadInput
	ID string `path:"id" maxLength:"255" example:"acct-42"`
}

// getAccount also returns an account for which nothing is set, if it owns a VM or a service, or is blocked.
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
	if !known && out.Body.VMs == 0 && len(out.Body.Blocks)+len(out.Body.Services) == 0 {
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

func (s *Resource) putAccount(ctx context.Context, in *putAccountInput) (*api.ObjectOutput[wire.Account], error) {
	rev, err := in.Revision()
	if err != nil {
		return nil, err
	}
	in.ID = text.Trim(in.ID)
	var current time.Time
	if a, ok := s.Opts.Backend.View().Account(in.ID); ok {
		current = a.DoNotBlockUntil
	}
	if p := s.mayPostpone(api.CallerOf(ctx), current, in.Body.DoNotBlockUntil); p != nil {
		return nil, p
	}
	op := fsm.PutAccount{ID: in.ID, DoNotBlockUntil: in.Body.DoNotBlockUntil, Note: in.Body.Note, IfRevision: rev}
	if api.CallerOf(ctx).Scope == api.ScopeBilling { // it can't read the note, so it must not replace it
		if op.Note != "" {
			return nil, api.NotBillable(api.CallerOf(ctx), api.ScopeOperator, "body.note", nil)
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
