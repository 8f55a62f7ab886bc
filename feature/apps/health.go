package apps

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// healthOrigins returns the value of hostapi.Back.HealthOrigins for a copy: the customer's names, the fleet's name, the fronts' addresses.
func healthOrigins(c *state.Catalog, a *state.App, p *state.Place) (origins []string) {
	if a.Worker || a.OriginsSince == 0 || p.Version < a.OriginsSince {
		return nil
	}
	for _, name := range slices.Backward(c.Names(a)) {
		origins = append(origins, "https://"+name)
	}
	for _, f := range c.OfApp[a.ID] {
		if h := c.Hosts[f.Host]; f.Front && h != nil && h.Address.IsValid() {
			origins = append(origins, "http://"+netip.AddrPortFrom(h.Address, a.Listen).String())
		}
	}
	return origins
}

// markSickAlone tells the host of a sick copy whether another copy is healthy. That one must have been healthy for a while, because copies
// notice one after the other that their database is back.
func (p *plan) markSickAlone(copies []*state.Place) {
	anyHealthy := slices.ContainsFunc(copies, func(place *state.Place) bool {
		return p.Works(place) && p.Now.Sub(p.Contacts[place.Host].Since[place.ID]) >= live.StableAfter
	})
	for _, place := range copies {
		alone := anyHealthy && p.LastReport(place).Sick
		tooSoon := alone && p.Now.Sub(place.Changed) < live.StableAfter // a host must not fill the log by changing its reports
		if alone == place.SickAlone || tooSoon {
			continue
		}
		changed := *place
		changed.SickAlone = alone
		p.ops[place.ID] = []fsm.Op{feature.PutObject(state.KindPlace, place.ID, changed, place.Revision)}
	}
}
