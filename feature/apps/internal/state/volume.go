package state

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// VolumeSpec is the volume that an app is to have. Its path never changes, and its size only grows.
type VolumeSpec struct {
	Path string `json:"path" maxLength:"255" doc:"Folder in the container"`
	Size int64  `json:"size,omitempty" doc:"Bytes; 1 GiB by default"`
}

// MaxFolders is how many folders a volume can have.
const MaxFolders = 16

// MaxVolumeBytes is the size of the largest volume. In practice, the account's quota and the hosts' offers set the limit.
const MaxVolumeBytes = 1 << 40

// ArchiveLimit returns how large the archive of a volume of this size may be. It also has headers, and the holes of sparse files.
func ArchiveLimit(size int64) int64 { return size + 4<<30 }

func validFolder(folder string) bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(folder, "/"), "/")
	return path.IsAbs(folder) && path.Clean(folder) == folder && folder != "/etc" && !strings.ContainsRune(folder, 0) &&
		!slices.Contains([]string{"", "proc", "sys", "dev"}, top)
}

// FoldersFault says why a volume can't have these folders, "" if it can. Only one of the existing folders may lie inside another: a new
// one would hide data of the folder around it.
func FoldersFault(folders, existing []string) string {
	if len(folders) > MaxFolders {
		return fmt.Sprintf("can have at most %d folders", MaxFolders)
	}
	for i, folder := range folders {
		const maxFileName = 255 // on a host, the escaped path is the name of each folder but the first
		if !validFolder(folder) || i > 0 && len(url.PathEscape(folder)) > maxFileName {
			return fmt.Sprintf(`has %.80q, which is not a folder that an app can have, such as "/data"`, folder)
		}
		for j, outer := range folders {
			if i != j && filetree.Within(folder, outer) && (folder == outer || !slices.Contains(existing, folder)) {
				return fmt.Sprintf("has %q, which is a part of %q; give only one of them", folder, outer)
			}
		}
	}
	return ""
}

// AllFolders returns the paths of the app's volume, none if it has no volume.
func (a *App) AllFolders() []string {
	if a.Volume.Path == "" {
		return nil
	}
	return append([]string{a.Volume.Path}, a.Folders...)
}

// SetFolders gives the app's volume these paths, and reports whether they include all that its data has so far. The first of those
// stays the first, because hosts and archives know it by its position.
func (a *App) SetFolders(paths, existing []string) bool {
	if slices.ContainsFunc(existing, func(folder string) bool { return !slices.Contains(paths, folder) }) {
		return false
	}
	a.Volume.Path = existing[0]
	a.Folders = slices.DeleteFunc(slices.Sorted(slices.Values(paths)), func(folder string) bool { return folder == a.Volume.Path })
	return true
}

// VolumeFault says why an app can't have its volume, "" if it can. existing is as in FoldersFault.
func (a *App) VolumeFault(largest int64, existing []string) string {
	switch v := a.Volume; {
	case v == VolumeSpec{}:
		return ""
	case FoldersFault(a.AllFolders(), existing) != "":
		return FoldersFault(a.AllFolders(), existing)
	case v.Size < 16<<20 || v.Size > largest:
		return fmt.Sprintf("must have from 16 to %d MiB", largest>>20)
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
	Copies     VolumeCopies  `json:"copies,omitzero"`
	// CopiedFor is the last VolumePolicy.CopyRequest whose copy has been made, or was not needed.
	CopiedFor string `json:"copied_for,omitempty"`
}

// Equal reports whether two records have the same content.
func (v *Volume) Equal(other *Volume) bool { return reflect.DeepEqual(v, other) }

// VolumeJob saves a volume if Archive is not set, and otherwise loads Archive into it. A move first saves and then loads.
type VolumeJob struct {
	ID      string        `json:"id"`
	Asked   time.Time     `json:"asked"`
	Move    bool          `json:"move,omitempty"`
	Archive hostapi.Image `json:"archive,omitzero"`
	// Restore is true if Archive is loaded into a new place, so that the present data can be kept.
	Restore bool `json:"restore,omitempty"`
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

// Restoring reports whether the job is a restore or a load, which replace the data.
func (v *Volume) Restoring() bool { return v.Job != nil && !v.Job.Move && v.Job.Archive.Digest != "" }

// Loads reports whether the host of Place is to load the archive of the job now.
func (v *Volume) Loads() bool {
	return v.Job != nil && v.Job.Archive.Digest != "" && (!v.Job.Move && !v.Job.Restore || v.Old != "")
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
