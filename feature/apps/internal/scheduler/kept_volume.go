package scheduler

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// reconcileKept deletes a kept volume when its time is over. Before, it moves the data to the nodes if it can't stay on its host.
func (p *plan) reconcileKept(stored *state.Volume) {
	v, id, place := *stored, state.KeptID(stored.Place), p.Places[stored.Place]
	a := p.Apps[v.Kept.App]
	awaited := a != nil && awaitedBy(p.Catalog, a) == stored
	expired := !v.Kept.Until.IsZero() && p.Now.After(v.Kept.Until) && v.Job == nil && !awaited && !p.LegalHold[v.Kept.Account]
	onHost, archived := place != nil && p.Hosts[place.Host] != nil, v.Saved.Digest != ""
	if !onHost && !archived && !v.Copies.Newest.At.IsZero() { // the copy is all that is left
		v.Saved, v.Job, archived = v.Copies.Newest.Archive, nil, true
	}
	if expired || !onHost && !archived {
		p.ops[id] = p.DeleteKept(stored)
		return
	}
	if archived || p.Contacts[place.Host].Heard.After(v.Kept.Since) {
		v.Kept.Until = cmp.Or(v.Kept.Until, p.Now.Add(state.KeepVolumeFor))
	}
	if onHost {
		unwanted := p.Hosts[place.Host].State != state.Ready || p.evicted(place)
		p.followKept(&v, place, unwanted || awaited && !p.fitsAgain(a, place))
	}
	p.evictPrevious(&v)
	if !v.Equal(stored) {
		p.ops[id] = append(p.ops[id], v.Put(id))
	}
}

// followKept ends a save that has failed. If the volume must leave its host, it has it saved, and then removes its place.
func (p *plan) followKept(v *state.Volume, place *state.Placement, mustLeave bool) {
	report := p.LastReport(place)
	v.Made = v.Made || report.Volume.Exists
	switch {
	case v.Job != nil && report.Volume.Job == v.Job.ID && report.Volume.Fault != "":
		v.End(p.Now, report.Volume.Fault)
	case v.Job != nil && (p.Lost(place.Host) || p.timedOut(v.Job)):
		v.End(p.Now, "its app host is lost, or has taken too long")
	case v.Job != nil || !mustLeave:
	case v.Saved.Digest != "" && p.Now.Sub(v.Last.At) < live.SilentAfter: // other nodes are still fetching the archive
	case v.Saved.Digest != "", !v.Made && report.State == hostapi.Paused:
		p.remove(state.KeptID(place.ID), place)
	case p.Heard(place.Host) && p.Now.Sub(v.Last.At) > failsFor:
		v.Job = &state.VolumeJob{ID: state.NewID("j"), Asked: p.Now}
	}
}

// keepReplaced keeps a volume after another place has loaded an archive in its stead. It may have newer data.
func (p *plan) keepReplaced(a *state.App, before, now *state.Volume) {
	old := p.Places[before.Old]
	if old == nil {
		return
	}
	if loaded := now.Job == nil && now.Place != old.ID; !loaded || before.Job.Move {
		return
	}
	p.keepAsReplaced(a, before, old)
}

// keepAsReplaced retains the volume of the replaced placement as a kept volume, so that its data is not lost.
func (p *plan) keepAsReplaced(a *state.App, before *state.Volume, old *state.Placement) {
	kept := before.Keep(a, p.Now)
	if awaited := p.Kept[old.ID]; awaited != nil { // the app has never run with it
		*kept = *awaited
		kept.Kept.Since, kept.Kept.Until = p.Now, time.Time{}
	}
	kept.Kept.Replaced = true
	kept.Copies, kept.Kept.Secrets = state.VolumeCopies{}, state.KeptSecrets{} // they stay with the app
	kept.Kept.Policy, kept.Kept.Image = state.VolumePolicy{}, hostapi.Image{}
	p.ops[a.ID] = append(p.ops[a.ID], kept.Put(state.KeptID(old.ID)))
	p.OfApp[a.ID] = without(p.OfApp[a.ID], old)
}
