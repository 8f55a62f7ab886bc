package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

const (
	// startsFor is how long a new version may run without opening its port.
	startsFor = 5 * time.Minute
)

// promoteOrRollBack stores the present version of an app as its release once that version works. If it does not start or fits on no host,
// it returns the app to its last release, if there is one.
func (p *plan) promoteOrRollBack(a *state.App) {
	p.forgetVersions(a.ID, func(i int, r *state.Release) bool { return i >= state.KeptVersions || r.Version < a.First })
	r := p.Releases[a.ID]
	if r != nil && r.Version == a.Version {
		return
	}
	if r != nil && r.Version < a.First {
		p.ops[a.ID], r = append(p.ops[a.ID], state.Releases.Delete(a.ID, 0)), nil
	}
	var failed *state.Placement
	waits := false
	for _, place := range p.OfApp[a.ID] {
		switch {
		case place.Front || place.Version != a.Version:
		case place.Volume > 0 && a.MergesImageFiles() && place.Merge == nil: // it still has the old files
		case p.proven(a, place):
			p.ops[a.ID] = append(p.ops[a.ID], state.Releases.Put(a.ID, a.Release(p.Now), nil))
			if r != nil {
				p.ops[a.ID] = append(p.ops[a.ID], state.Versions.Put(state.VersionID(a.ID, r.Version), *r, nil))
			}
			return
		case !p.fails(a, place):
			waits = true // it may still start
		case failed == nil || p.LastReport(place).State == hostapi.Failed:
			failed = place
		}
	}
	failure := &state.FailedVersion{Version: a.Version, At: p.Now}
	switch {
	case r == nil || waits:
		return
	case failed != nil:
		report := p.LastReport(failed)
		failure.Reason, failure.Place = cmp.Or(report.Reason, report.Crash, "no entry host reaches it"), failed.ID
	case p.noRoom[a.ID] != "" && p.Now.Sub(a.Stored.ChangedAt) > state.RoomFor && p.Now.Sub(p.Began) > live.SilentAfter:
		failure.Reason = p.noRoom[a.ID]
	default:
		return
	}
	reverted := *a
	reverted.ReturnTo(r)
	p.dropUnusedFolders(&reverted)
	reverted.StopFirst = a.StopFirst // the versions stay apart on the way back, too
	reverted.Newest, reverted.Failed = a.Version, failure
	// This replaces what was planned for the failed version.
	p.ops[a.ID] = []fsm.Op{state.Apps.Put(a.ID, reverted, a.Stored)}
}

// dropUnusedFolders removes the automatic folders of a failed version that its host was never given. They would begin with the files of
// the earlier image, and then hide those of the new one at the next attempt.
func (p *plan) dropUnusedFolders(a *state.App) {
	place, automatic := p.Places[p.VolumeOf(a).Place], a.Policy.Automatic
	if place == nil {
		return
	}
	unused := func(folder string) bool {
		return slices.Contains(automatic, folder) && folder != a.Volume.Path && !slices.Contains(place.Folders, folder)
	}
	a.Folders = slices.DeleteFunc(slices.Clone(a.Folders), unused)
	a.Policy.Automatic = slices.DeleteFunc(slices.Clone(automatic), unused)
}

// forgetVersions deletes earlier releases of an app. They are numbered from 0, the newest first.
func (p *plan) forgetVersions(app string, forget func(i int, r *state.Release) bool) {
	for i, r := range p.Versions[app] {
		if forget(i, r) {
			p.ops[app] = append(p.ops[app], state.Versions.Delete(state.VersionID(app, r.Version), 0))
		}
	}
}

// fails reports whether a copy still does not work after the time that it has to start.
func (p *plan) fails(a *state.App, place *state.Placement) bool {
	age, report := p.timeWithImage(place), p.LastReport(place)
	switch {
	case report.State == hostapi.Failed, report.Crashes > 1 && !p.Runs(place), report.Crashes > 2:
		return age > state.FailedAfter
	case report.State == hostapi.Starting, report.State == hostapi.Running && (report.Sick || !p.reached(place)):
		if place.Volume > 0 { // the old version ends in the same place first
			age -= time.Duration(a.StopTimeout) * time.Second
		}
		return age > startsFor
	default:
		return false
	}
}

// timeWithImage returns how long a replica has had to start. The download of its image does not count, unless its host fails or is lost.
func (p *plan) timeWithImage(place *state.Placement) time.Duration {
	contact, age := p.Contacts[place.Host], p.Now.Sub(place.Made)
	report := contact.Places[place.ID]
	hostFails := report.State == hostapi.Failed && report.Reason != report.Crash // it fetches the image again for each attempt
	oldVersionRuns := place.Volume > 0 && report.Version != 0 && report.Version != place.Version
	switch {
	case hostFails || p.Lost(place.Host):
		return age
	case oldVersionRuns: // until the image is there
		return 0
	}
	return min(age, p.Now.Sub(contact.Started[place.ID]))
}
