package apps

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// kindVolume is the kind of the objects with a volume, by the name of the app or by keptID.
const kindVolume = "app_volume"

// jobTime is how long a volume may take to be saved, loaded or moved.
const jobTime = 2 * time.Hour

// volumeSpec is the volume that an app is to have. It never changes.
type volumeSpec struct {
	Path string `json:"path" maxLength:"255" doc:"Folder in the container"`
	Size int64  `json:"size,omitempty" doc:"Bytes; 1 GiB by default"`
}

func (v volumeSpec) validPath() bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(v.Path, "/"), "/")
	return path.IsAbs(v.Path) && path.Clean(v.Path) == v.Path && v.Path != "/etc" && !strings.ContainsRune(v.Path, 0) &&
		!slices.Contains([]string{"", "proc", "sys", "dev"}, top)
}

// volume says where the data of an app is.
type volume struct {
	revision uint64 `json:"-"`

	Tenure string `json:"tenure,omitempty"` // of the app
	Place  string `json:"place"`
	// Old is the place that keeps the data until Place has loaded it. The app runs in neither meanwhile.
	Old        string        `json:"old,omitempty"`
	Made       bool          `json:"made,omitempty"` // it may have data, so no host may make an empty one
	Job        *volumeJob    `json:"job,omitempty"`
	Last       volumeResult  `json:"last,omitzero"`
	Saved      hostapi.Image `json:"saved,omitzero"`        // the archive of the job Last, if that has saved the volume
	MoveFailed bool          `json:"move_failed,omitempty"` // the job Last was a move, and has failed
	Kept       keptVolume    `json:"kept,omitzero"`
}

// volumeJob saves a volume if Archive is not set, and otherwise loads Archive into it. A move first saves and then loads.
type volumeJob struct {
	ID      string        `json:"id"`
	Asked   time.Time     `json:"asked"`
	Move    bool          `json:"move,omitempty"`
	Archive hostapi.Image `json:"archive,omitzero"`
}

// volumeResult is how a job has ended.
type volumeResult struct {
	Job   string    `json:"job"`
	At    time.Time `json:"at"`
	Fault string    `json:"fault,omitempty" doc:"Why it has failed"`
}

func (v *volume) put(app string) fsm.Op { return feature.PutObject(kindVolume, app, v, v.revision) }

// end ends the job. After a fault, the data is where it was before.
func (v *volume) end(now time.Time, fault string) {
	if fault != "" {
		v.Place = cmp.Or(v.Old, v.Place)
	}
	v.MoveFailed = v.Job.Move && fault != ""
	v.Last, v.Job, v.Old, v.Saved = volumeResult{v.Job.ID, now, fault}, nil, "", hostapi.Image{}
}

// loads reports whether the host of Place is to load the archive of the job now.
func (v *volume) loads() bool {
	return v.Job != nil && v.Job.Archive.Digest != "" && (!v.Job.Move || v.Old != "")
}

func (c *catalog) readVolumes(view *fsm.View) {
	c.volumes, c.kept, c.legalHold = map[string]*volume{}, map[string]*volume{}, map[string]bool{}
	c.keepsVolumes = view.Writes() >= lifecycleFormat
	for o, v := range feature.Objects[volume](view, kindVolume) {
		v.revision = o.Revision
		if v.isKept() {
			c.kept[v.Place], c.legalHold[v.Kept.Account] = &v, underLegalHold(view, v.Kept.Account)
		} else {
			c.volumes[o.ID] = &v
		}
	}
}

// volumeOf returns a copy of the volume of an app. Its Place is "" if it has none yet.
func (c *catalog) volumeOf(a *App) volume {
	switch v := c.volumes[a.ID]; {
	case v == nil:
		return volume{Tenure: a.Tenure}
	case v.Tenure != a.Tenure: // of an earlier app with this name
		return volume{Tenure: a.Tenure, revision: v.revision}
	default:
		return *v
	}
}

// volumesOn returns the names of the apps whose data is only on this host, sorted.
func (c *catalog) volumesOn(host string) (apps []string) {
	for _, p := range c.onHost[host] {
		v := cmp.Or(c.kept[p.ID], c.volumes[p.App])
		if v == nil || v.isKept() && v.Saved.Digest != "" {
			continue
		}
		if p.ID == cmp.Or(v.Old, v.Place) {
			apps = append(apps, p.App)
		}
	}
	slices.Sort(apps)
	return apps
}

// assignVolume adds the volume to the assignment of a back that has one.
func (c *catalog) assignVolume(a *App, p *Place, b *hostapi.Back) {
	if p.Volume == 0 {
		return
	}
	v := c.volumeOf(a)
	b.Version, b.Volume = p.Version, &hostapi.Volume{Path: a.Volume.Path, Size: p.Volume, Create: !v.Made}
	b.Volume.Hold = p.ID != v.Place || v.Old != "" || v.Job != nil && v.Job.Move
	switch {
	case p.ID != v.Place || v.Job == nil:
	case v.loads():
		b.Volume.Load, b.Volume.Archive = v.Job.ID, v.Job.Archive
	case v.Job.Archive.Digest == "":
		b.Volume.Save = v.Job.ID
	}
}

// reconcileVolume is used instead of plan.reconcile for the back of an app with a volume. That back stays on its host, whatever
// happens there, until its data has arrived on another host.
func (p *plan) reconcileVolume(a *App) {
	v := p.volumeOf(a)
	before, place, kept := v, p.places[v.Place], p.awaitedBy(a)
	switch lost := p.lostPlace(place); {
	case v.Job != nil && p.now.Sub(v.Job.Asked) > jobTime:
		v.end(p.now, "it has taken too long")
	case kept != nil && (v.Place == "" || v.Job == nil):
		p.reuseKept(a, &v, kept)
	case kept != nil && v.loads() && v.Job.Archive == kept.Saved:
		p.loadKept(a, &v, kept)
	case v.Place == "", lost && v.loads() && v.Old == "":
		p.placeVolume(a, &v)
	case lost && v.Job != nil:
		v.end(p.now, "its host is lost")
	case lost:
		p.explain(a, volumeLost)
	case v.Job != nil:
		p.followJob(a, &v, place)
		p.keepReplaced(a, &before, &v)
	default:
		v.Made = v.Made || p.contacts[place.Host].Places[place.ID].Volume.Exists
		p.noteCrashes(a, []*Place{place})
		if !p.drainOutdated(a, place) {
			p.updateInPlace(a, place)
		}
		p.beginMove(a, &v, place)
	}
	if v != before {
		p.ops[a.ID] = append(p.ops[a.ID], v.put(a.ID))
	}
	if v.Place != "" {
		p.remove(a.ID, slices.DeleteFunc(slices.Clone(p.ofApp[a.ID]), func(o *Place) bool {
			return o.Front || o.ID == v.Place || o.ID == v.Old
		})...)
	}
}

const volumeLost = `no copy, because the host with its volume is lost. It waits for that host, or for "palisade app volume load"`

func (p *plan) lostPlace(place *Place) bool {
	return place == nil || p.hosts[place.Host] == nil || p.lost(place.Host)
}

// placeVolume gives a volume a new place, if a host has room.
func (p *plan) placeVolume(a *App, v *volume) (found bool) {
	h, why := p.choose(a, false, nil, p.left)
	if h == nil {
		p.explain(a, "no host for its volume: "+why)
		return false
	}
	place := &Place{ID: newID(a.placePrefix()), Command: a.Command, Volume: a.Volume.Size}
	if err := p.put(a, h, place); err != nil {
		p.explain(a, err.Error())
		return false
	}
	v.Place, v.Old = place.ID, v.Place
	return true
}

// followJob takes the next step of a job, when the host has done its part.
func (p *plan) followJob(a *App, v *volume, place *Place) {
	switch state := p.contacts[place.Host].Places[place.ID].Volume; {
	case state.Job == v.Job.ID && (state.Fault != "" || v.loads()):
		v.end(p.now, state.Fault)
	case v.Job.Move && v.Job.Archive.Digest != "" && v.Old == "" && !p.placeVolume(a, v):
		v.end(p.now, "no other host has room for it any more")
	}
}

// beginMove has a leaving or untrusted host hand over its volume, if another host can take it. The app runs on until then, and for a
// while after a move has failed.
func (p *plan) beginMove(a *App, v *volume, place *Place) {
	stays := p.hosts[place.Host].State == ready && a.trusts(p.hosts[place.Host])
	switch {
	case stays && p.pausedByOwner(place) && p.now.Sub(v.Last.At) > silentAfter:
		p.explain(a, "no copy, because the owner of the host with its volume has paused it; palisade host rm moves the volume")
	case stays:
	case v.MoveFailed && p.now.Sub(v.Last.At) < failsFor:
		p.explain(a, "a volume on a host that it must leave, and its last move has failed: "+v.Last.Fault)
	default:
		if h, why := p.choose(a, false, nil, p.left); h == nil {
			p.explain(a, "a volume on a host that it must leave: "+why)
		} else if v.Made {
			v.Job = &volumeJob{ID: newID("j"), Asked: p.now, Move: true}
		} else if report := p.lastReport(place); report.State == hostapi.Paused || report.State == hostapi.Failed { // it has never had data
			v.Place = ""
		}
	}
}

// drainOutdated keeps visitors from a copy whose host has gone back to a version without volumes: what they wrote there would be lost. It
// reports whether the place must not be changed otherwise now.
func (p *plan) drainOutdated(a *App, place *Place) bool {
	outdated := p.outdated(a, place)
	if outdated {
		p.explain(a, "no copy, because the host with its volume runs a version of Palisade that does not know volumes")
	}
	draining := !place.Drain.IsZero()
	if !p.runs(place) || draining == outdated {
		return outdated
	}
	changed := *place
	changed.Drain = time.Time{}
	if outdated {
		changed.Drain = p.now
	}
	p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindPlace, place.ID, changed, place.revision))
	return true
}

// updateInPlace gives the place of a volume the present version. Its host ends the old container before it starts the new one.
func (p *plan) updateInPlace(a *App, place *Place) {
	h := p.hosts[place.Host]
	if place.Version == a.Version || !a.trusts(h) { // then only the next host gets the new variables
		return
	}
	why := p.lacks(h, p.leftWithout(a)(h), a)
	if a.Arch != "" && h.Arch != a.Arch {
		why = "with another processor than " + a.Arch
	}
	if r := p.releases[a.ID]; why != "" && (r == nil || r.Version != a.Version) {
		p.noRoom[a.ID] = "its volume is on a host " + why
		p.explain(a, "an old version: "+p.noRoom[a.ID])
		return
	}
	changed := *place
	changed.Made, changed.Command = p.now, a.Command
	if err := p.setVersion(a, h, &changed); err != nil {
		p.explain(a, err.Error())
		return
	}
	p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindPlace, place.ID, changed, place.revision))
}

// volumeFault says why an app can't have its volume, "" if it can.
func (a *App) volumeFault(largest int64) string {
	switch v := a.Volume; {
	case v == volumeSpec{}:
		return ""
	case !v.validPath():
		return `is not a folder that an app can have, such as "/data"`
	case v.Size < 16<<20 || v.Size > largest:
		return fmt.Sprintf("must have from 16 to %d MiB, so that nodes can pass it from host to host", largest>>20)
	case a.Backs != 1:
		return "is only for an app with one copy"
	case a.Before != nil:
		return "can't be used by the command before a new version; let the app migrate its data when it starts"
	}
	return ""
}
