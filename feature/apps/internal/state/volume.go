package state

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// VolumeSpec is the volume that an app is to have. It never changes.
type VolumeSpec struct {
	Path string `json:"path" maxLength:"255" doc:"Folder in the container"`
	Size int64  `json:"size,omitempty" doc:"Bytes; 1 GiB by default"`
}

func (v VolumeSpec) validPath() bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(v.Path, "/"), "/")
	return path.IsAbs(v.Path) && path.Clean(v.Path) == v.Path && v.Path != "/etc" && !strings.ContainsRune(v.Path, 0) &&
		!slices.Contains([]string{"", "proc", "sys", "dev"}, top)
}

// VolumeFault says why an app can't have its volume, "" if it can.
func (a *App) VolumeFault(largest int64) string {
	switch v := a.Volume; {
	case v == VolumeSpec{}:
		return ""
	case !v.validPath():
		return `is not a folder that an app can have, such as "/data"`
	case v.Size < 16<<20 || v.Size > largest:
		return fmt.Sprintf("must have from 16 to %d MiB, so that nodes can pass it from host to host", largest>>20)
	case a.Backs != 1:
		return "is only for an app with one replica"
	case a.Before != nil:
		return "can't be used by the command before a new version; let the app migrate its data when it starts"
	}
	return ""
}

// Volume says where the data of an app is.
type Volume struct {
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	Tenure string `json:"tenure,omitempty"` // of the app
	Place  string `json:"place"`
	// Old is the place that keeps the data until Place has loaded it. The app runs in neither meanwhile.
	Old        string        `json:"old,omitempty"`
	Made       bool          `json:"made,omitempty"` // it may have data, so no host may make an empty one
	Job        *VolumeJob    `json:"job,omitempty"`
	Last       VolumeResult  `json:"last,omitzero"`
	Saved      hostapi.Image `json:"saved,omitzero"`        // the archive of the job Last, if that has saved the volume
	MoveFailed bool          `json:"move_failed,omitempty"` // the job Last was a move, and has failed
	Kept       KeptVolume    `json:"kept,omitzero"`
}

// VolumeJob saves a volume if Archive is not set, and otherwise loads Archive into it. A move first saves and then loads.
type VolumeJob struct {
	ID      string        `json:"id"`
	Asked   time.Time     `json:"asked"`
	Move    bool          `json:"move,omitempty"`
	Archive hostapi.Image `json:"archive,omitzero"`
}

// VolumeResult is how a job has ended.
type VolumeResult struct {
	Job   string    `json:"job"`
	At    time.Time `json:"at"`
	Fault string    `json:"fault,omitempty" doc:"Why it has failed"`
}

// Put returns the op that stores the volume unless it has changed since it was read.
func (v *Volume) Put(app string) fsm.Op { return Volumes.Put(app, *v, v.Stored) }

// End ends the job. After a fault, the data is where it was before.
func (v *Volume) End(now time.Time, fault string) {
	if fault != "" {
		v.Place = cmp.Or(v.Old, v.Place)
	}
	v.MoveFailed = v.Job.Move && fault != ""
	v.Last, v.Job, v.Old, v.Saved = VolumeResult{v.Job.ID, now, fault}, nil, "", hostapi.Image{}
}

// Loads reports whether the host of Place is to load the archive of the job now.
func (v *Volume) Loads() bool {
	return v.Job != nil && v.Job.Archive.Digest != "" && (!v.Job.Move || v.Old != "")
}

// VolumeOf returns a copy of the volume of an app. Its Place is "" if it has none yet.
func (c *Catalog) VolumeOf(a *App) Volume {
	switch v := c.Volumes[a.ID]; {
	case v == nil:
		return Volume{Tenure: a.Tenure}
	case v.Tenure != a.Tenure: // of an earlier app with this name, so Put must keep none of its data
		return Volume{Tenure: a.Tenure, Stored: &fsm.Object{Revision: v.Stored.Revision}}
	default:
		return *v
	}
}

// VolumesOn returns the names of the apps whose data is only on this host, sorted.
func (c *Catalog) VolumesOn(host string) (apps []string) {
	for _, p := range c.OnHost[host] {
		v := cmp.Or(c.Kept[p.ID], c.Volumes[p.App])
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
