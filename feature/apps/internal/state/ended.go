package state

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// KeepName is how long a customer's host name stays reserved for the account after the app was stopped.
const KeepName = 30 * 24 * time.Hour

// AppOrEnded returns the app with this name, even if it was stopped; nil if there is none.
func (c *Catalog) AppOrEnded(name string) *App { return cmp.Or(c.Apps[name], c.Ended[name]) }

// AppsWithTunnels returns all apps, and the stopped ones whose copies are still ending.
func (c *Catalog) AppsWithTunnels() []*App {
	all := slices.Collect(maps.Values(c.Apps))
	for name, a := range c.Ended {
		if c.Apps[name] == nil && len(c.OfApp[name]) > 0 {
			all = append(all, a)
		}
	}
	return all
}

// LastCopies returns the backs of a stopped app, with the one whose volume is kept.
func (c *Catalog) LastCopies(a *App) []*Placement {
	all := slices.Clone(c.OfApp[a.ID])
	for _, v := range c.KeptOf(a.ID, a.Account) {
		if place := c.Places[v.Place]; place != nil && !v.Kept.Replaced {
			all = append(all, place)
		}
	}
	return slices.DeleteFunc(all, func(place *Placement) bool { return place.Front || a.Disowns(place) })
}

// RestsFor returns the stopped app that keeps an account from taking a name, or nil.
func (c *Catalog) RestsFor(name, account string) *App {
	if a := c.Ended[name]; a != nil && a.Account != account {
		return a
	}
	return nil
}
