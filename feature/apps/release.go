package apps

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

const (
	// failedAfter is how long a new version may fail until the app goes back to the one before. Hosts start it again meanwhile.
	failedAfter = 20 * time.Second
	// roomFor is how long a new version may be without a host that has room for it.
	roomFor = 5 * time.Second
	// keptVersions is how many earlier versions an app can be rolled back to.
	keptVersions = 5
	// startsFor is how long a new version may run without opening its port.
	startsFor = 5 * time.Minute
)

// kindRelease is the kind of the objects that have a Release, by the name of the app.
const kindRelease = "app_release"

// kindVersion is the kind of the objects that have the earlier releases of apps, see versionID.
const kindVersion = "app_version"

func versionID(app string, version int) string { return fmt.Sprintf("%s.%d", app, version) }

// Release is the newest version of an app that has worked. It has all that differs between versions.
type Release struct {
	Version   int            `json:"version"`
	Image     hostapi.Image  `json:"image"`
	Arch      string         `json:"arch"`
	Port      uint16         `json:"port"`
	Limits    hostapi.Limits `json:"limits"`
	Sealed    []byte         `json:"sealed,omitempty"`
	Variables []string       `json:"variables,omitempty"`
	Health    string         `json:"health,omitempty"`
	At        time.Time      `json:"at,omitzero"` // when it was first known to work
	Command   []string       `json:"command,omitempty"`
}

func (a *App) release(at time.Time) Release {
	return Release{
		Version: a.Version, Image: a.Image, Arch: a.Arch, Port: a.Port, Limits: a.Limits, Sealed: a.Sealed, Variables: a.Variables,
		Health: a.Health, At: at, Command: a.Command,
	}
}

// returnTo changes an app back to the version in a release.
func (a *App) returnTo(r *Release) {
	a.Version, a.Image, a.Arch, a.Port, a.Limits, a.Sealed, a.Variables = r.Version, r.Image, r.Arch, r.Port, r.Limits, r.Sealed, r.Variables
	a.Health, a.Command, a.StopFirst, a.Before = r.Health, r.Command, false, nil
}

// FailedVersion is a version of an app that did not start, so that the app has gone back to the one before.
type FailedVersion struct {
	Version int       `json:"version"`
	Reason  string    `json:"reason"`
	Place   string    `json:"place" doc:"A copy that failed, for the query place of GET /v1/apps/{name}/logs"`
	At      time.Time `json:"at"`
}

// promoteOrRollBack stores the present version of an app as its release once that version works. If it does not start or fits on no host,
// it returns the app to its last release, if there is one.
func (p *plan) promoteOrRollBack(a *App) {
	p.forgetVersions(a.ID, func(i int, r *Release) bool { return i >= keptVersions || r.Version < a.First })
	r := p.releases[a.ID]
	if r != nil && r.Version == a.Version {
		return
	}
	if r != nil && r.Version < a.First {
		p.ops[a.ID], r = append(p.ops[a.ID], fsm.DeleteObject{Kind: kindRelease, ID: a.ID}), nil
	}
	var failed *Place
	waits := false
	for _, place := range p.ofApp[a.ID] {
		switch {
		case place.Front || place.Version != a.Version:
		case p.proven(a, place):
			p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindRelease, a.ID, a.release(p.now), 0))
			if r != nil {
				p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindVersion, versionID(a.ID, r.Version), r, 0))
			}
			return
		case !p.fails(a, place):
			waits = true // it may still start
		case failed == nil || p.lastReport(place).State == hostapi.Failed:
			failed = place
		}
	}
	failure := &FailedVersion{Version: a.Version, At: p.now}
	switch {
	case r == nil || waits:
		return
	case failed != nil:
		report := p.lastReport(failed)
		failure.Reason, failure.Place = cmp.Or(report.Reason, report.Crash, "no front reaches it"), failed.ID
	case p.noRoom[a.ID] != "" && p.now.Sub(a.changed) > roomFor && p.now.Sub(p.began) > silentAfter:
		failure.Reason = p.noRoom[a.ID]
	default:
		return
	}
	reverted := *a
	reverted.returnTo(r)
	reverted.StopFirst = a.StopFirst // the versions stay apart on the way back, too
	reverted.Newest, reverted.Failed = a.Version, failure
	p.ops[a.ID] = []fsm.Op{feature.PutObject(kindApp, a.ID, reverted, a.revision)} // this replaces what was planned for the failed version
}

// forgetVersions deletes earlier releases of an app. They are numbered from 0, the newest first.
func (p *plan) forgetVersions(app string, forget func(i int, r *Release) bool) {
	for i, r := range p.versions[app] {
		if forget(i, r) {
			p.ops[app] = append(p.ops[app], fsm.DeleteObject{Kind: kindVersion, ID: versionID(app, r.Version)})
		}
	}
}

// fails reports whether a copy still does not work after the time that it has to start.
func (p *plan) fails(a *App, place *Place) bool {
	age, report := p.now.Sub(place.Made), p.lastReport(place)
	switch {
	case report.State == hostapi.Failed, report.Crashes > 1 && !p.runs(place), report.Crashes > 2:
		return age > failedAfter
	case report.State == hostapi.Starting, report.State == hostapi.Running && (report.Sick || !p.reached(place)):
		if place.Volume > 0 { // the old version ends in the same place first
			age -= time.Duration(a.StopTimeout) * time.Second
		}
		return age > startsFor
	default:
		return false
	}
}

// versionOf returns the version number of a changed app. Only promoteOrRollBack returns an app to an earlier version; every other change
// that needs new containers gets a new number.
func versionOf(a, previous *App, r *Release) int {
	returned := a.Version != previous.Version && a.Version == r.Version && r.Version >= previous.First
	switch {
	case returned && a.Image.Digest == r.Image.Digest && slices.Equal(a.Sealed, r.Sealed):
		return r.Version
	case sameContainer(a, previous):
		return previous.Version
	}
	return max(previous.Version, previous.Newest) + 1
}
