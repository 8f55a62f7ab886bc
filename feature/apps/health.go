package apps

import (
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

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
