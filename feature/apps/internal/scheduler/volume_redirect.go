package scheduler

import (
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// redirectLoad picks another app host for a load or a move, if the chosen one has been paused or has never confirmed the placement.
func (p *plan) redirectLoad(a *state.App, v *state.Volume) {
	target := p.Places[v.Place]
	if v.Old == "" || target == nil {
		return
	}
	if !p.withdrawn(target) && !p.neverArrived(target) {
		return
	}
	v.Place, v.Old = v.Old, ""
	switch {
	case p.placeVolume(a, v):
	case v.Job.Move:
		v.End(p.Now, noHostForMove)
	default:
		v.End(p.Now, noHostForData)
	}
}

// redirectNew gives a volume that was never created to another host, if its present host does not start the app.
func (p *plan) redirectNew(a *state.App, v *state.Volume) {
	place := p.Places[v.Place]
	if v.Made || v.Job != nil || place == nil || !p.willNotCreate(place) {
		return
	}
	if h, _ := p.chooseForVolume(a, v); h == nil {
		return
	}
	before := *v
	if !p.placeVolume(a, v) {
		return
	}
	v.Old = ""
	if p.Lost(place.Host) && !p.neverArrived(place) { // the host may have created it after its last report
		p.keepAsReplaced(a, &before, place)
	}
}

// willNotCreate reports whether the app host has not created the volume of a placement, and is unlikely to do so soon.
func (p *plan) willNotCreate(place *state.Placement) bool {
	report, age := p.Contacts[place.Host].Places[place.ID], p.Now.Sub(place.Made)
	switch {
	case report.Volume.Exists, p.Hosts[place.Host] == nil:
		return false
	case p.neverArrived(place), p.Lost(place.Host):
		return true
	case !p.Heard(place.Host):
		return false
	case report.State == hostapi.Failed:
		return age > failsFor
	}
	return report.State == hostapi.Paused && p.withdrawn(place)
}

// neverArrived reports whether an app host became unreachable before it reported the tunnel key of a new placement. Without that key, the
// replica has had no network, so no visitor's data can be on it.
func (p *plan) neverArrived(place *state.Placement) bool {
	return place.Key == hostapi.Key{} && !p.Heard(place.Host)
}

// refusesLoad reports whether the owner of a host keeps it from loading an archive into the volume that it has.
func (p *plan) refusesLoad(v *state.Volume, place *state.Placement) bool {
	report := p.Contacts[place.Host].Places[place.ID].Volume
	loaded := report.Job == v.Job.ID && report.Fault == ""
	return p.withdrawn(place) && !loaded
}
