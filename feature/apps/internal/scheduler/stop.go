package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// stop tells a copy to end, and removes its place once it has. Until then, fronts pass its packets and nodes take its output.
func (p *plan) stop(a *state.App, place *state.Placement) (removed bool) {
	if p.hasEnded(a, place, cmp.Or(place.Stop, p.Now)) {
		p.remove(a.ID, place)
		return true
	}
	if place.Stop.IsZero() {
		place.Stop, place.Drain = p.Now, cmp.Or(place.Drain, p.Now) // the rest of this plan must see it
		p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, *place, place.Stored))
	}
	return false
}

// hasEnded reports whether the wait is over for a copy that was told to end at the time asked. Its host can't prolong the wait.
func (p *plan) hasEnded(a *state.App, place *state.Placement, asked time.Time) bool {
	limit := time.Duration(max(a.StopTimeout, state.DefaultStopTimeout))*time.Second + live.SilentAfter
	if p.Hosts[place.Host] == nil || !p.Heard(place.Host) || p.Now.Sub(asked) > limit {
		return true
	}
	if p.Contacts[place.Host].Reported.IsZero() { // a new leader has no report yet
		return false
	}
	state := p.LastReport(place).State
	return state != hostapi.Running && state != hostapi.Starting
}

// stopOtherVersions ends the copies of other versions for App.StopFirst. It reports whether there were any.
func (p *plan) stopOtherVersions(a *state.App, old []*state.Placement) bool {
	others := slices.DeleteFunc(slices.Clone(old), func(place *state.Placement) bool { return place.Version == a.Version })
	p.retire(a, others)
	return len(others) > 0
}
