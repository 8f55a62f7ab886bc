package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// jobTime is how long a volume may take to be loaded, besides a second for each MiB of its archive.
const jobTime = 2 * time.Hour

const (
	noHostForData = "no app host has room for the restored volume beside the present one, so nothing was changed"
	noHostForMove = "no other app host has room for it any more"
	tookTooLong   = "it has taken too long"
	// retrySlowMoveAfter is how long an app runs after its move has timed out. The next attempt may stop it for as long again.
	retrySlowMoveAfter = 7 * 24 * time.Hour
	moveFailed         = "a volume on an app host that it must leave, and its last move has failed: "
)

func (p *plan) timedOut(job *state.VolumeJob) bool {
	if job.Move || job.Archive.Digest == "" {
		return p.Now.Sub(job.Asked) > state.SaveTime
	}
	return p.Now.Sub(job.Asked) > jobTime+time.Duration(job.Archive.Size>>20)*time.Second
}

// reconcileVolume is used instead of plan.reconcile for the back of an app with a volume. That back stays on its host, whatever
// happens there, until its data has arrived on another host.
func (p *plan) reconcileVolume(a *state.App) {
	v := p.VolumeOf(a)
	before, kept := v, awaitedBy(p.Catalog, a)
	p.redirectLoad(a, &v)
	if kept == nil {
		p.redirectNew(a, &v)
	}
	place := p.Places[v.Place]
	switch lost := p.lostPlace(place); {
	case v.Job != nil && p.timedOut(v.Job):
		v.End(p.Now, tookTooLong)
	case kept != nil && (v.Place == "" || v.Job == nil):
		p.reuseKept(a, &v, kept)
	case kept != nil && v.Loads() && v.Job.Archive == kept.Saved:
		p.loadKept(a, &v, kept)
	case v.Job != nil && v.Job.Restore && v.Old == "":
		// A job must not wait for a host: hours later, it would replace data that has come back. It only waits some seconds, until it is
		// known whether the present host is alive.
		hostKnown := lost || !p.Heard(place.Host) || p.Contacts[place.Host].Heard.After(v.Job.Asked)
		if !p.placeVolume(a, &v) && hostKnown {
			v.End(p.Now, noHostForData)
		}
	case v.Place == "":
		p.placeVolume(a, &v)
	case p.failOver(a, &v):
	case v.Loads() && v.Old == "" && (lost || p.refusesLoad(&v, place)):
		if !p.placeVolume(a, &v) {
			v.End(p.Now, noHostForData)
		}
	case lost && v.Job != nil:
		v.End(p.Now, "its app host is lost")
	case lost:
		p.explain(a, VolumeLost)
	case v.Job != nil:
		p.followJob(a, &v, place)
		p.keepReplaced(a, &before, &v)
	default:
		v.Made = v.Made || p.Contacts[place.Host].Places[place.ID].Volume.Exists
		p.noteCrashes(a, []*state.Placement{place})
		outdated := p.drainOutdated(a, place)
		p.beginMove(a, &v, place)
		if !outdated && v.Job == nil && p.copyBeforeMerge(a, &v, place) { // after a move, the next host runs the new version
			p.updateInPlace(a, place, mergeFor(a, &v))
		}
	}
	if job := cmp.Or(v.Job, before.Job); job != nil && job.Move {
		if v.Job != nil && p.Now.Sub(job.Asked) > failsFor {
			p.explain(a, VolumeMoving)
		} else if v.MoveFailed { // so that the problem does not end with each attempt
			p.explain(a, moveFailed+v.Last.Fault)
		}
		if v.MoveFailed {
			p.unmovable[cmp.Or(v.Old, v.Place)] = "the last attempt has failed: " + v.Last.Fault
		}
	}
	p.reconcileCopies(a, &v)
	if !v.Equal(&before) {
		p.ops[a.ID] = append(p.ops[a.ID], v.Put(a.ID))
	}
	if v.Place != "" {
		p.remove(a.ID, slices.DeleteFunc(slices.Clone(p.OfApp[a.ID]), func(o *state.Placement) bool {
			return o.Front || o.ID == v.Place || o.ID == v.Old
		})...)
	}
}

// VolumeMoving explains a long move. Customers see it too.
const VolumeMoving = "no replica while its volume moves to another app host, which takes hours over a slow line or with a low upload limit"

// VolumeLost is a reason for a missing copy that customers see, because they can act on it.
const VolumeLost = `no replica, because the app host with its volume is lost. It waits for that host, or for "palisade app volume restore" or "load"`

// VolumePaused is like VolumeLost for a paused host.
const VolumePaused = `no replica, because the owner of the app host with its volume has paused it. It waits for that host. ` +
	`To move it with its present data, run "palisade app volume save" and then "load"; staff can also remove the host with "palisade host rm"`

func (p *plan) lostPlace(place *state.Placement) bool {
	return place == nil || p.Hosts[place.Host] == nil || p.Lost(place.Host)
}

// chooseForVolume picks the app host that gets a volume next.
func (p *plan) chooseForVolume(a *state.App, v *state.Volume) (*state.Host, string) {
	unfit := func(h *state.Host) string {
		switch old := p.Places[v.Place]; {
		case old == nil || old.Host != h.ID:
		case v.Job == nil:
			return "on which it fails"
		case !p.Contacts[h.ID].Heard.After(v.Job.Asked):
			return "silent" // it may have failed only seconds before a restore
		}
		return p.unfit(a, h, nil)
	}
	return p.chooseAmong(a, false, p.Left, unfit)
}

// placeVolume gives a volume a new place, if a host has room.
func (p *plan) placeVolume(a *state.App, v *state.Volume) (found bool) {
	h, why := p.chooseForVolume(a, v)
	if h == nil {
		p.explain(a, "no app host for its volume: "+why)
		return false
	}
	place := &state.Placement{ID: state.NewID(a.PlacePrefix()), Command: a.Command, Volume: a.Volume.Size, Folders: a.Folders}
	place.Merge = mergeFor(a, v)
	if err := p.put(a, h, place); err != nil {
		p.explain(a, err.Error())
		return false
	}
	v.Place, v.Old = place.ID, v.Place
	return true
}

// followJob takes the next step of a job, when the host has done its part.
func (p *plan) followJob(a *state.App, v *state.Volume, place *state.Placement) {
	switch state := p.Contacts[place.Host].Places[place.ID].Volume; {
	case state.Job == v.Job.ID && (state.Fault != "" || v.Loads()):
		v.End(p.Now, state.Fault)
	case v.Job.Move && v.Job.Archive.Digest != "" && v.Old == "" && !p.placeVolume(a, v):
		v.End(p.Now, noHostForMove)
	}
}

// beginMove starts to move a volume off an app host that is leaving, is untrusted or has evicted the app, once another one can take it.
// After a failed move, it waits before the next attempt. A pause moves no volume, because the upload would keep the lent machine busy.
func (p *plan) beginMove(a *state.App, v *state.Volume, place *state.Placement) {
	stays := p.Hosts[place.Host].State == state.Ready && a.Trusts(p.Hosts[place.Host]) && !p.evicted(place)
	retryAfter := failsFor
	if v.Last.Fault == tookTooLong && !p.withdrawn(place) {
		retryAfter = retrySlowMoveAfter
	}
	switch {
	case stays && p.Contacts[place.Host].TooOld():
		p.explain(a, "a volume on an app host "+tooOld)
	case stays && (v.Copies.Job != nil || p.Now.Sub(v.Copies.Last.At) < live.SilentAfter): // the app pauses for a copy
	case stays && p.withdrawn(place) && p.Now.Sub(v.Last.At) > live.SilentAfter:
		p.explain(a, VolumePaused)
	case stays:
	case v.MoveFailed && p.Now.Sub(v.Last.At) < retryAfter:
		p.explain(a, moveFailed+v.Last.Fault)
		p.unmovable[place.ID] = "the last attempt has failed: " + v.Last.Fault
	default:
		if h, why := p.choose(a, false, nil, p.Left); h == nil {
			if p.withdrawn(place) {
				p.explain(a, "no replica, because the owner of its app host has stopped it")
			}
			p.explain(a, "a volume on an app host that it must leave: "+why)
			p.unmovable[place.ID] = why
		} else if v.Made {
			v.Job = &state.VolumeJob{ID: state.NewID("j"), Asked: p.Now, Move: true}
		} else if report := p.LastReport(place); report.State == hostapi.Paused || report.State == hostapi.Failed { // it has never had data
			v.Place = ""
		}
	}
}

// drainOutdated keeps visitors from a replica whose process does not know such a volume: what they wrote there would be lost. It
// reports whether the place must not be changed otherwise now.
func (p *plan) drainOutdated(a *state.App, place *state.Placement) bool {
	mountLevel := hostapi.VolumeLevel(append([]string{a.Volume.Path}, place.Folders...), false)
	outdated := p.Outdated(a, place) || p.Runs(place) && p.LastReport(place).Level < mountLevel
	if outdated {
		p.explain(a, "no replica, because the app host with its volume runs a version of Palisade that does not know volumes like it")
	}
	draining := !place.Drain.IsZero()
	if !p.Runs(place) || draining == outdated {
		return outdated
	}
	changed := *place
	changed.Drain = time.Time{}
	if outdated {
		changed.Drain = p.Now
	}
	p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, changed, place.Stored))
	return true
}

// updateInPlace gives the place of a volume the present version. Its host ends the old container before it starts the new one.
func (p *plan) updateInPlace(a *state.App, place *state.Placement, merge *hostapi.Merge) {
	h := p.Hosts[place.Host]
	sameVolume := place.Volume >= a.Volume.Size && slices.Equal(place.Folders, a.Folders) && (place.Merge == nil) == (merge == nil)
	if place.Version == a.Version && sameVolume || !a.Trusts(h) { // then only the next host gets the new variables
		return
	}
	if p.Contacts[h.ID].Reported.IsZero() { // a new leader does not know yet what the owner lends now
		return
	}
	why := p.lacks(h, p.OfferLeft(h, without(p.OnHost[h.ID], place)), a)
	if p.Contacts[h.ID].TooOld() || p.Contacts[h.ID].Level < a.VolumeLevel() {
		why = tooOld
	}
	if a.Arch != "" && h.Arch != a.Arch {
		why = "with another processor than " + a.Arch
	}
	if r := p.Releases[a.ID]; why != "" && (r == nil || r.Version != a.Version) {
		p.noRoom[a.ID] = "its volume is on an app host " + why
		p.explain(a, OldVersion+p.noRoom[a.ID])
		return
	}
	changed := *place
	if why == "" {
		changed.Volume, changed.Folders = max(place.Volume, a.Volume.Size), a.Folders
	} else if place.Version == a.Version {
		p.explain(a, "a volume with its old size and folders, because it is on an app host "+why)
		return
	}
	changed.Made, changed.Command, changed.Merge = p.Now, a.Command, merge
	if err := p.setVersion(a, h, &changed); err != nil {
		p.explain(a, err.Error())
		return
	}
	p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, changed, place.Stored))
}
