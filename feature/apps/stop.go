package apps

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// defaultStopTimeout is how many seconds a copy has to end, unless its app has a setting. Hosts of earlier builds know no other time.
const defaultStopTimeout = 30

// stop tells a copy to end, and removes its place once it has. Until then, fronts pass its packets and nodes take its output.
func (p *plan) stop(a *App, place *Place) (removed bool) {
	if p.hasEnded(a, place, cmp.Or(place.Stop, p.now)) {
		p.remove(a.ID, place)
		return true
	}
	if place.Stop.IsZero() {
		place.Stop, place.Drain = p.now, cmp.Or(place.Drain, p.now) // the rest of this plan must see it
		p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindPlace, place.ID, place, place.revision))
	}
	return false
}

// hasEnded reports whether the wait is over for a copy that was told to end at the time asked. Its host can't prolong the wait.
func (p *plan) hasEnded(a *App, place *Place, asked time.Time) bool {
	limit := time.Duration(max(a.StopTimeout, defaultStopTimeout))*time.Second + silentAfter
	if p.hosts[place.Host] == nil || !p.heard(place.Host) || p.now.Sub(asked) > limit {
		return true
	}
	if p.contacts[place.Host].Reported.IsZero() { // a new leader has no report yet
		return false
	}
	state := p.lastReport(place).State
	return state != hostapi.Running && state != hostapi.Starting
}

// stopOtherVersions ends the copies of other versions for App.StopFirst. It reports whether there were any.
func (p *plan) stopOtherVersions(a *App, old []*Place) bool {
	others := slices.DeleteFunc(slices.Clone(old), func(place *Place) bool { return place.Version == a.Version })
	p.retire(a, others)
	return len(others) > 0
}

// checkEndingCopies refuses an app with a long stop timeout while its account's ending copies alone exceed the quota. Otherwise, a customer
// could fill all hosts by restarting an app that does not end.
func (c *catalog) checkEndingCopies(limit appQuota, a *App) error {
	if a.StopTimeout <= defaultStopTimeout {
		return nil
	}
	var sum appQuota
	for _, place := range c.places {
		owner := c.appOrEnded(place.App)
		if owner == nil || owner.Account != a.Account || place.Front {
			continue
		}
		stopped := !owner.Ended.IsZero() && len(c.ofApp[owner.ID]) > 0 // its fronts stay until its copies have ended
		if stopped || !place.Stop.IsZero() {
			sum.CPU, sum.Memory = sum.CPU+place.Limits.CPU, sum.Memory+place.Limits.Memory
		}
	}
	if sum.CPU > limit.CPU+rounding || sum.Memory > limit.Memory {
		return httpapi.Refuse(wire.CodeConflict, "the account's copies that are still ending exceed its quota; wait, or use --stop-timeout 30s")
	}
	return nil
}
