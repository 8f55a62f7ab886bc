package scheduler

import (
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// CopyAwaited explains why a new version has not started yet. Customers see it too.
const CopyAwaited = "an old version, until its volume has been copied"

// OldVersion stands before the reason why a new version can't start.
const OldVersion = "an old version: "

// CopyFailed begins the reason why a new version can't start. Customers see it too.
const CopyFailed = "its volume must be copied before files in it are replaced, and that has failed: "

// copyPending reports whether the volume must be copied before a host may replace files in it.
func copyPending(a *state.App, v *state.Volume) bool {
	return a.MergesImageFiles() && a.Policy.CopyRequest != v.CopiedFor
}

// mergeFor returns the value of Placement.Merge for the present version.
func mergeFor(a *state.App, v *state.Volume) *hostapi.Merge {
	if !a.MergesImageFiles() || copyPending(a, v) {
		return nil
	}
	return &hostapi.Merge{Seed: a.Policy.Seed}
}

// copyBeforeMerge has the volume copied if the present version is to replace files in it. It reports whether that version may start.
func (p *plan) copyBeforeMerge(a *state.App, v *state.Volume, place *state.Placement) (ready bool) {
	if !copyPending(a, v) {
		return true
	}
	c, release := &v.Copies, p.Releases[a.ID]
	ended := strings.HasPrefix(c.Last.Job, a.Policy.CopyRequest)
	rolledBack := release != nil && release.Version == a.Version && place.Merge != nil
	switch {
	case !v.Made, rolledBack, ended && c.Last.Fault == "":
		v.CopiedFor = a.Policy.CopyRequest
		return true
	case c.Job != nil:
	case ended && !c.Last.At.Before(a.Stored.ChangedAt) && p.Now.Sub(c.Last.At) < retryCopyAfter:
		p.noRoom[a.ID] = CopyFailed + c.Last.Fault
		p.explain(a, OldVersion+p.noRoom[a.ID])
		return false
	case !p.withdrawn(place): // a host remembers the id of a job that has failed, so each attempt has its own
		c.Job = &state.VolumeJob{ID: state.NewID(a.Policy.CopyRequest), Asked: p.Now}
	}
	if p.reasons[a.ID] == "" {
		p.explain(a, CopyAwaited)
	}
	return false
}
