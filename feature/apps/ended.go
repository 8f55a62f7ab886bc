package apps

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// kindEnded is the kind of the objects with an App that was stopped, by its name. They have no variables.
const kindEnded = "app_ended"

// maxResting is how many ended apps of one account keep their names and ports. Without a limit, a customer could use up all ports.
const maxResting = 50

func (c *catalog) readEnded(v *fsm.View) {
	c.ended = map[string]*App{}
	for o, a := range feature.Objects[App](v, kindEnded) {
		a.ID, a.revision = o.ID, o.Revision
		c.ended[a.ID] = &a
		c.readBlocks(v, a.Account)
	}
}

// appOrEnded returns the app with this name, even if it was stopped; nil if there is none.
func (c *catalog) appOrEnded(name string) *App { return cmp.Or(c.apps[name], c.ended[name]) }

// appsWithTunnels returns all apps, and the stopped ones whose copies are still ending.
func (c *catalog) appsWithTunnels() []*App {
	all := slices.Collect(maps.Values(c.apps))
	for name, a := range c.ended {
		if c.apps[name] == nil && len(c.ofApp[name]) > 0 {
			all = append(all, a)
		}
	}
	return all
}

// lastCopies returns the backs of a stopped app, with the one whose volume is kept.
func (c *catalog) lastCopies(a *App) []*Place {
	all := slices.Clone(c.ofApp[a.ID])
	for _, v := range c.keptOf(a.ID, a.Account) {
		if place := c.places[v.Place]; place != nil && !v.Kept.Replaced {
			all = append(all, place)
		}
	}
	return slices.DeleteFunc(all, func(place *Place) bool { return place.Front || a.disowns(place) })
}

// stillEnding reports whether a copy of the stopped app with this name still needs its place and its fronts.
func (p *plan) stillEnding(name string) bool {
	a := p.ended[name]
	return a != nil && slices.ContainsFunc(p.lastCopies(a), func(place *Place) bool { return !p.hasEnded(a, place, a.Ended) })
}

// forgetEnded frees the names and ports that have rested, or that a new app has taken over.
func (p *plan) forgetEnded() {
	count := map[string]int{} // by account
	for _, a := range slices.SortedFunc(maps.Values(p.ended), func(x, y *App) int { return y.Ended.Compare(x.Ended) }) {
		count[a.Account]++
		if p.apps[a.ID] != nil || p.now.Sub(a.Ended) > keepName || count[a.Account] > maxResting {
			p.ops[a.ID] = append(p.ops[a.ID], fsm.DeleteObject{Kind: kindEnded, ID: a.ID, IfRevision: a.revision})
		}
	}
}

// restsFor returns the stopped app that keeps an account from taking a name, or nil.
func (c *catalog) restsFor(name, account string) *App {
	if a := c.ended[name]; a != nil && a.Account != account {
		return a
	}
	return nil
}

// inherit gives a new app the port and the volume that a stopped app of the same name and account has left.
func (c *catalog) inherit(v *fsm.View, a *App) error {
	if old := c.restsFor(a.ID, a.Account); old != nil && old.Account != "" { // staff may give away the name of an app without an account
		return httpapi.Refuse(wire.CodeConflict, `the name %[1]s is reserved for %[2]s until %[3]s, because visitors of that account's app may `+
			`still come; "palisade app stop %[1]s --free-name --account=%[4]s" frees it`,
			a.ID, old.Account, old.Ended.Add(keepName).Format(time.DateOnly), shellQuote(old.Account))
	}
	if old := c.ended[a.ID]; old != nil && a.Listen == 0 && portTaken(v, old, 0) == "" {
		a.Listen = old.Listen
	}
	for _, kept := range c.keptOf(a.ID, a.Account) {
		if !kept.Kept.Replaced && kept.Kept.Spec == a.Volume {
			a.Reuses, a.Tenure = kept.Place, kept.Tenure // the id of the volume's place has that tenure
			break
		}
	}
	return nil
}

// shellQuote quotes text so that a POSIX shell reads it as a single argument.
func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
