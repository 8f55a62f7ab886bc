package certs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// customers checks in DNS which host names of customers lead to their apps. It reserves the names of stopped apps for a while.
func (i *Issuer) customers(ctx context.Context, c *state.Catalog) error {
	resolver := &domain.Resolver{Server: i.cfg.Resolver}
	if c.Web.Domain != "" {
		i.try(ctx, forDNS+c.Web.Domain, job{name: c.Web.Domain}, func(ctx context.Context) error {
			err := resolver.Known(ctx, "palisade-test."+c.Web.Domain) // a wildcard record gives any name an address
			if errors.Is(err, domain.ErrOther) {
				return fmt.Errorf("the names of apps have no address in DNS; set this record: %s", wildcardRecord(c))
			}
			return nil // DNS could not be asked from here, but visitors may be able to
		})
	}
	var failed error
	now := i.node.Now()
	for _, name := range slices.Sorted(maps.Keys(c.Domains)) {
		d, a := c.Domains[name], c.Apps[c.Domains[name].App]
		next := *d
		if !d.Free.IsZero() && a != nil && a.Account != d.Account {
			a = nil // another account has given its app the name of the stopped one
		}
		switch {
		case a == nil && d.Free.IsZero() && !d.Proven.IsZero():
			next.Free = now.Add(state.KeepName)
		case a == nil && now.After(d.Free):
			_, err := i.node.Commit(ctx, "node:"+i.node.ID, state.Domains.Delete(name, d.Stored.Revision))
			failed = errors.Join(failed, err)
			continue
		case a == nil: // still reserved for the account of the stopped app
			continue
		default:
			next.Free, next.Account = time.Time{}, a.Account
		}
		if next != *d {
			_, err := i.node.Commit(ctx, "node:"+i.node.ID, state.Domains.Put(name, next, d.Stored))
			failed = errors.Join(failed, err)
			continue
		}
		if !d.Proven.IsZero() || c.Web.Domain == "" {
			continue
		}
		i.try(ctx, forDNS+name, job{name: name, revision: d.Stored.Revision}, func(ctx context.Context) error {
			if err := resolver.Leads(ctx, name, c.OwnName(a)); err != nil {
				if errors.Is(err, domain.ErrOther) {
					return errors.New("its DNS record does not lead to this app yet")
				}
				return err
			}
			next := *d
			next.Proven = i.node.Now()
			_, err := i.node.Commit(ctx, "node:"+i.node.ID, state.Domains.Put(name, next, d.Stored))
			return err
		})
	}
	return failed
}

// wildcardRecord returns the DNS record that leads all names below the fleet's domain to its fronts.
func wildcardRecord(c *state.Catalog) string {
	var records []string
	for _, h := range c.Hosts {
		if h.Role != state.EntryHost || h.State != state.Ready {
			continue
		}
		for _, a := range h.Addresses() {
			kind := "A"
			if a.Is6() {
				kind = "AAAA"
			}
			records = append(records, fmt.Sprintf("*.%s. %s %s", c.Web.Domain, kind, a))
		}
	}
	if len(records) == 0 {
		return "*." + c.Web.Domain + ". with the address of an entry host"
	}
	slices.Sort(records)
	return strings.Join(records, ", ")
}
