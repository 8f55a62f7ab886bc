package scheduler

import (
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// failOver gives an app a new volume on another host, if its host is paused or lost and the volume has only temporary folders. Unless the
// customer has agreed, these must be automatic and empty. It reports whether it has done so.
func (p *plan) failOver(a *state.App, v *state.Volume) bool {
	place := p.Places[v.Place]
	if !a.OnlyTemporary() || !v.Made || v.Job != nil || p.Stopped[a.Account] != nil {
		return false
	}
	if !p.lostPlace(place) && p.Contacts[place.Host].Terms.Paused == "" {
		return false
	}
	named := func(folder string) bool { return a.Policy.Recorded && !slices.Contains(a.Policy.Automatic, folder) }
	if !a.Policy.Failover && (!p.VolumeUse(a).Empty || slices.ContainsFunc(a.AllFolders(), named)) {
		return false
	}
	if h, _ := p.chooseForVolume(a, v); h == nil {
		return false
	}
	before := *v
	if !p.placeVolume(a, v) {
		return false
	}
	v.Old, v.Made = "", false
	if v.Copies.Job != nil {
		v.Copies.End(p.Now, "the app has moved to another app host")
	}
	if !a.Policy.Failover { // the app may have written files since its host's last report
		p.keepAsReplaced(a, &before, place)
	}
	return true
}
