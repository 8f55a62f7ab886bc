package apps

import (
	"context"
	"maps"
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// services implements api.Services.Of.
func (s *service) services(account string) (all []wire.AccountService) {
	c := s.catalogs.Now()
	apps := c.OfAccount[account]
	if account == "" {
		apps = slices.Collect(maps.Values(c.Apps))
	}
	for _, a := range apps {
		all = append(all, wire.AccountService{Kind: state.Apps.Name(), Name: a.ID, Account: a.Account, Hosts: c.Names(a)})
	}
	return all
}

// running implements api.Services.Running.
func (s *service) running(ctx context.Context, account string) (names []string) {
	p := s.contacts.Snapshot(ctx, state.ReadAccount(s.node.View(), account))
	for _, a := range p.OfAccount[account] {
		if s.status(p, a, leaderAnswer{}).State == "running" {
			names = append(names, a.ID)
		}
	}
	return names
}

// describeChange implements api.Services.Change.
func describeChange(before, after string) (event api.ServiceEvent, account string) {
	old, existed := state.Apps.Parse(before)
	a, exists := state.Apps.Parse(after)
	switch {
	case !exists:
		return api.ServiceEnded, old.Account
	case !existed:
		return api.ServiceBegan, a.Account
	case a.Account != old.Account:
		return api.ServiceTransferred, a.Account
	case a.Failed != nil && a.Failed.Version == old.Version:
		return api.ServiceChangeFailed, a.Account
	case a.Version != old.Version:
		return api.ServiceChanged, a.Account
	}
	return "", a.Account
}
