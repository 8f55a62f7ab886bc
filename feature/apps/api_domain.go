package apps

import (
	"context"
	"strings"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/certs"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type domainInput struct {
	api.WriteInput
	Name   string `path:"name" maxLength:"255"`
	Domain string `path:"domain" maxLength:"255" doc:"A host name, such as www.example.org"`
}

type domainOutput struct {
	api.WriteHeaders
	Body apitypes.AppDomain
}

func (s *service) addDomain(ctx context.Context, f api.Fleet, in *domainInput) (*domainOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	name, fault := domain.Name(in.Domain)
	claimed, _ := state.Domains.Get(v, name)
	c := state.ReadApps(v, in.Name, claimed.App)
	a := c.Apps[in.Name]
	switch {
	case a == nil || !mayUse(ctx, f, a.Account):
		return nil, apitypes.ErrNoApp(in.Name)
	case a.Worker:
		return nil, api.Refuse(wire.CodeConflict, "%s is a worker, and has no visitors", a.ID)
	case c.Web.Domain == "":
		return nil, api.Refuse(wire.CodeConflict,
			"the fleet has no domain that names could lead to: set apps.domain in the config file of the nodes")
	case fault != nil:
		return nil, api.RefuseField("path.domain", in.Domain, "%s", fault)
	case name == c.Web.Domain || strings.HasSuffix(name, "."+c.Web.Domain):
		return nil, api.RefuseField("path.domain", in.Domain, "belongs to the fleet, which gives each app a name below %s", c.Web.Domain)
	}
	if f.Customer(ctx) != "" {
		if err := s.admitDomain(ctx, c, a, name); err != nil {
			return nil, err
		}
	}
	d := state.Domain{App: a.ID, Account: a.Account}
	if previous := c.Domains[name]; previous != nil {
		switch {
		// A name that was never proven to belong to its app can be taken by another app.
		case previous.Free.IsZero() && !previous.Proven.IsZero() && previous.App != a.ID:
			return nil, api.Refuse(wire.CodeConflict, "%s leads to the app %s; remove it there first", name, previous.App)
		case !previous.Free.IsZero() && previous.Account != a.Account:
			return nil, api.Refuse(wire.CodeConflict, "%s belonged to an app of another account, and is reserved for that account until %s",
				name, previous.Free.Format("2006-01-02"))
		case previous.App == a.ID:
			d.Proven = previous.Proven
		}
	}
	res, err := f.Propose(ctx, in.WriteInput, state.Domains.Put(name, d, nil), nil)
	if err != nil {
		return nil, err
	}
	out := &domainOutput{WriteHeaders: api.Wrote(res, res.Object.Revision)}
	p := s.contacts.Snapshot(ctx, state.ReadApps(f.View(), a.ID))
	for _, listed := range certs.Status(p, a, nil) {
		if listed.Name == name {
			out.Body = listed
		}
	}
	return out, nil
}

type noDomainOutput struct{ api.WriteHeaders }

func (s *service) removeDomain(ctx context.Context, f api.Fleet, in *domainInput) (*noDomainOutput, error) {
	name, fault := domain.Name(in.Domain)
	c := state.ReadApps(f.View(), in.Name)
	if d := c.Domains[name]; fault != nil || d == nil || d.App != in.Name || !mayUse(ctx, f, c.AccountOf(d)) {
		return nil, api.Refuse(wire.CodeNotFound, "the app %s has no domain %s", api.Echo(in.Name), api.Echo(in.Domain))
	}
	res, err := f.Propose(ctx, in.WriteInput, state.Domains.Delete(name, 0), nil)
	if err != nil {
		return nil, err
	}
	return &noDomainOutput{api.Wrote(res, 0)}, nil
}
