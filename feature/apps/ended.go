package apps

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// maxResting is how many ended apps of one account keep their names and ports. Without a limit, a customer could use up all ports.
const maxResting = 50

// stillEnding reports whether a copy of the stopped app with this name still needs its place and its fronts.
func (p *plan) stillEnding(name string) bool {
	a := p.Ended[name]
	return a != nil && slices.ContainsFunc(p.LastCopies(a), func(place *state.Place) bool { return !p.hasEnded(a, place, a.Ended) })
}

// forgetEnded frees the names and ports that have rested, or that a new app has taken over.
func (p *plan) forgetEnded() {
	count := map[string]int{} // by account
	for _, a := range slices.SortedFunc(maps.Values(p.Ended), func(x, y *state.App) int { return y.Ended.Compare(x.Ended) }) {
		count[a.Account]++
		if p.Apps[a.ID] != nil || p.Now.Sub(a.Ended) > state.KeepName || count[a.Account] > maxResting {
			p.ops[a.ID] = append(p.ops[a.ID], fsm.DeleteObject{Kind: state.KindEnded, ID: a.ID, IfRevision: a.Revision})
		}
	}
}

// inherit gives a new app the port and the volume that a stopped app of the same name and account has left.
func inherit(c *state.Catalog, v *fsm.View, a *state.App) error {
	if old := c.RestsFor(a.ID, a.Account); old != nil && old.Account != "" { // staff may give away the name of an app without an account
		return httpapi.Refuse(wire.CodeConflict, `the name %[1]s is reserved for %[2]s until %[3]s, because visitors of that account's app may `+
			`still come; "palisade app stop %[1]s --free-name --account=%[4]s" frees it`,
			a.ID, old.Account, old.Ended.Add(state.KeepName).Format(time.DateOnly), shellQuote(old.Account))
	}
	if old := c.Ended[a.ID]; old != nil && a.Listen == 0 && portTaken(v, old, 0) == "" {
		a.Listen = old.Listen
	}
	for _, kept := range c.KeptOf(a.ID, a.Account) {
		if !kept.Kept.Replaced && kept.Kept.Spec == a.Volume {
			a.Reuses, a.Tenure = kept.Place, kept.Tenure // the id of the volume's place has that tenure
			break
		}
	}
	return nil
}

// shellQuote quotes text so that a POSIX shell reads it as a single argument.
func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
