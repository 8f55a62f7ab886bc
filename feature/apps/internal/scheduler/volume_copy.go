package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

const (
	// copyAfterStart is how long a new version runs before its daily copy. It may be creating or migrating its database.
	copyAfterStart = 10 * time.Minute
	// retryCopyAfter is long, because each attempt freezes or restarts the app.
	retryCopyAfter = 3 * time.Hour
)

// reconcileCopies starts the daily copy of a volume, and ends one that has failed. The node that receives an archive ends the others.
func (p *plan) reconcileCopies(a *state.App, v *state.Volume) {
	p.evictPrevious(v)
	c, place := &v.Copies, p.Places[v.Place]
	if !a.CopiesDaily() {
		c.Since = time.Time{}
	} else if v.Made {
		c.Since = cmp.Or(c.Since, p.Now)
	}
	switch {
	case c.Job != nil:
		if fault := p.copyFault(v, place); fault != "" {
			c.End(p.Now, fault)
		}
	case v.Job != nil || !v.Made || p.lostPlace(place):
	case !a.CopiesDaily():
		if p.Works(place) && p.Now.Sub(c.Newest.At) > state.KeepVolumeFor {
			c.Newest, c.Previous = state.VolumeCopy{}, state.VolumeCopy{}
		}
	case p.timeForCopy(c, place) && (c.Newest.At.IsZero() || p.worthCopying(a, place)):
		c.Job = &state.VolumeJob{ID: state.NewID("j"), Asked: p.Now}
		if a.CopiesUnasked() {
			c.Job.ID = state.NewID(hostapi.LiveJobPrefix)
		}
		if fault := p.copyFault(v, place); fault != "" {
			c.End(p.Now, fault)
		} else if p.RoomForCopies(v, p.maxCopyBytes) < max(c.Newest.Archive.Size, 1) {
			c.End(p.Now, state.NoRoomForCopy)
		} else {
			p.copying[place.Host] = true
		}
	}
}

// worthCopying is false for a failing app: its data may be damaged, and would replace both good copies within two days.
func (p *plan) worthCopying(a *state.App, place *state.Placement) bool {
	return p.Stopped[a.Account] != nil || p.Works(place) && p.LastReport(place).Crashes < crashing
}

// copyFault says why the job for a copy can't succeed, or returns "".
func (p *plan) copyFault(v *state.Volume, place *state.Placement) string {
	switch {
	case v.Job != nil:
		return "the volume was saved, loaded or moved meanwhile"
	case p.lostPlace(place):
		return "its app host is lost"
	case p.Contacts[place.Host].TooOld():
		return "its app host must be upgraded"
	case p.timedOut(v.Copies.Job):
		return tookTooLong
	}
	if report := p.Contacts[place.Host].Places[place.ID].Volume; report.Job == v.Copies.Job.ID {
		return report.Fault
	}
	return ""
}

func (p *plan) timeForCopy(c *state.VolumeCopies, place *state.Placement) bool {
	failedLately := c.Last.Fault != "" && p.Now.Sub(c.Last.At) < retryCopyAfter
	if p.Now.Before(c.Due()) || failedLately || !p.Heard(place.Host) || p.withdrawn(place) {
		return false
	}
	if p.Contacts[place.Host].Reported.IsZero() { // a new leader does not know yet what the host can do
		return false
	}
	appBusy := p.Now.Sub(place.Made) < copyAfterStart || slices.ContainsFunc(p.Execs[place.ID], (*state.Exec).Runs)
	if appBusy && p.Now.Sub(c.Due()) < retryCopyAfter {
		return false
	}
	// A host makes one copy at a time, because each needs room on its disk and shares its line.
	return !p.copying[place.Host] && !slices.ContainsFunc(p.OnHost[place.Host], func(other *state.Placement) bool {
		v := p.Volumes[other.App]
		return v != nil && v.Place == other.ID && v.Copies.Job != nil
	})
}
