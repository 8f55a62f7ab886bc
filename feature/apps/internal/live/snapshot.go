package live

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// ReplaceAfter is how long a host may be silent before others take over its apps. Fronts send it no requests from the start of the
// silence, but a laptop that was closed for a moment keeps its apps.
const ReplaceAfter = 3 * time.Minute

// StableAfter is how long a copy of a new version must be healthy until it takes the visitors of the old one.
const StableAfter = 15 * time.Second

// Snapshot combines the replicated state with what hosts have reported, at one moment.
type Snapshot struct {
	*state.Catalog
	Contacts map[string]Contact // by host
	Now      time.Time
	Began    time.Time // when this node became the leader; silence before that does not count
}

// Heard reports whether a host has called lately.
func (p *Snapshot) Heard(host string) bool { return p.silence(host) < SilentAfter }

// Lost reports whether a host has been silent for so long that it is replaced.
func (p *Snapshot) Lost(host string) bool { return p.silence(host) > ReplaceAfter }

func (p *Snapshot) silence(host string) time.Duration {
	last := p.Contacts[host].Heard
	if last.Before(p.Began) {
		last = p.Began
	}
	return p.Now.Sub(last)
}

// LastReport returns the last report of a host about a place.
func (p *Snapshot) LastReport(place *state.Placement) hostapi.Place {
	report := p.Contacts[place.Host].Places[place.ID]
	if place.Volume > 0 && report.Version != place.Version && report.Version != 0 { // it is about the version before
		return hostapi.Place{ID: place.ID, State: hostapi.Starting, Level: report.Level}
	}
	return report
}

// VolumeUse returns how full the volume of an app is, as its host says.
func (p *Snapshot) VolumeUse(a *state.App) hostapi.VolumeUse {
	place := p.Places[p.VolumeOf(a).Place]
	if place == nil {
		return hostapi.VolumeUse{}
	}
	return p.Contacts[place.Host].Places[place.ID].VolumeUse
}

// Runs reports whether a place serves, as its host says.
func (p *Snapshot) Runs(place *state.Placement) bool {
	return place.Key != hostapi.Key{} && p.Hosts[place.Host] != nil && p.Heard(place.Host) && p.LastReport(place).State == hostapi.Running
}

// Works reports whether a place runs and is healthy, as its host says.
func (p *Snapshot) Works(place *state.Placement) bool {
	return p.Runs(place) && !p.LastReport(place).Sick
}

// Outdated reports whether the process that runs a place is of a build that can't do what its app needs.
func (p *Snapshot) Outdated(a *state.App, place *state.Placement) bool {
	return p.Runs(place) && p.LastReport(place).Level < a.Level(place.Front)
}

// FrontsOf returns how many fronts an app should have. If the fleet has a domain, the app runs on all fronts, up to state.MaxFronts,
// because DNS leads visitors to any of them.
func (p *Snapshot) FrontsOf(a *state.App) int {
	all := 0
	if p.Web.Domain != "" && !a.Worker {
		for _, h := range p.Hosts {
			if h.Role == state.EntryHost && h.State == state.Ready && !p.Lost(h.ID) {
				all++
			}
		}
	}
	return max(a.Fronts, min(all, state.MaxFronts))
}

// Offer returns what the owner of a host lends now.
func (p *Snapshot) Offer(h *state.Host) hostapi.Offer {
	return cmp.Or(p.Contacts[h.ID].Terms.Offer, h.Offer)
}

// Left returns the part of a host's offer that no app has yet.
func (p *Snapshot) Left(h *state.Host) hostapi.Offer { return p.OfferLeft(h, p.OnHost[h.ID]) }

// OfferLeft returns what a host would have free if it ran these places.
func (p *Snapshot) OfferLeft(h *state.Host, places []*state.Placement) hostapi.Offer {
	left, images := p.Offer(h), map[string]bool{}
	for _, place := range places {
		if !place.Kept {
			left.CPU -= place.Limits.CPU
			left.Memory -= place.Limits.Memory
		}
		left.Disk -= place.Limits.Disk + place.Volume
		if !images[place.Image.Digest] { // a host unpacks each image once
			left.Disk, images[place.Image.Digest] = left.Disk-place.Image.Space(), true
		}
	}
	return left
}
