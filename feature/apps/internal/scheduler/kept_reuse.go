package scheduler

import (
	"cmp"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// awaitedBy returns the kept volume whose data a new app is still waiting for, or nil.
func awaitedBy(c *state.Catalog, a *state.App) *state.Volume {
	v, kept := c.VolumeOf(a), c.Kept[a.Reuses]
	if kept == nil || kept.Kept.Replaced {
		return nil
	}
	if data := cmp.Or(v.Old, v.Place); data != "" && data != kept.Place {
		return nil
	}
	return kept
}

// fitsAgain reports whether a new app can run on the host that has its kept volume.
func (p *plan) fitsAgain(a *state.App, place *state.Placement) bool {
	h := p.Hosts[place.Host]
	sameArch := a.Arch == "" || h.Arch == a.Arch
	suits := sameArch && a.Trusts(h) && !p.Contacts[h.ID].TooOld()
	suits = suits && (p.Contacts[h.ID].Reported.IsZero() || p.Contacts[h.ID].Level >= a.VolumeLevel())
	return suits && p.lacks(h, p.OfferLeft(h, without(p.OnHost[h.ID], place)), a) == ""
}

// reuseKept makes a kept volume that of a new app.
func (p *plan) reuseKept(a *state.App, v, kept *state.Volume) {
	place, archived := p.Places[kept.Place], kept.Saved.Digest != ""
	switch {
	case len(p.ops[state.KeptID(kept.Place)]) > 0 || kept.Job != nil: // a later plan sees the outcome, also if the data is gone
	case v.Last.Fault != "" && p.Now.Sub(v.Last.At) < failsFor:
		p.explain(a, "no replica yet, because its kept volume could not be loaded: "+v.Last.Fault)
	case archived && (p.lostPlace(place) || p.withdrawn(place)):
		v.Place, v.Made, v.Job = kept.Place, true, &state.VolumeJob{ID: state.NewID("j"), Asked: p.Now, Archive: kept.Saved}
		v.Copies, v.CopiedFor = kept.Copies, kept.CopiedFor
	case archived && !p.Heard(place.Host):
		p.explain(a, "no replica yet, because the app host with its kept volume is silent")
	case !p.fitsAgain(a, place) && p.lostPlace(place) && !kept.Copies.Newest.At.IsZero():
		v.Place, v.Made, v.Copies.Newest, v.Copies.Previous = kept.Place, true, kept.Copies.Newest, kept.Copies.Previous // for a restore
		p.explain(a, VolumeLost)
	case !p.fitsAgain(a, place):
		p.explain(a, "no replica yet, because its kept volume must move to another app host first")
	default:
		p.OnHost[place.Host] = without(p.OnHost[place.Host], place)
		reused := &state.Placement{ID: place.ID, Key: place.Key, Command: a.Command, Volume: place.Volume, Folders: a.Folders}
		reused.Merge = mergeFor(a, kept)
		if err := p.put(a, p.Hosts[place.Host], reused); err != nil {
			p.explain(a, err.Error())
			return
		}
		v.Place, v.Made, v.Copies, v.CopiedFor = place.ID, kept.Made, kept.Copies, kept.CopiedFor
		p.ops[a.ID] = append(p.ops[a.ID], state.Volumes.Delete(state.KeptID(place.ID), kept.Stored.Revision))
	}
}

// loadKept has another host load the archive of a kept volume. The kept volume stays until that has succeeded.
func (p *plan) loadKept(a *state.App, v, kept *state.Volume) {
	switch place := p.Places[v.Place]; {
	case v.Old == "":
		p.placeVolume(a, v)
	case p.lostPlace(place):
		v.End(p.Now, "its app host is lost")
	default:
		p.followJob(a, v, place)
		if v.Job == nil && v.Last.Fault == "" {
			p.ops[a.ID] = append(p.ops[a.ID], p.DeleteKept(kept)...)
		}
	}
}
