package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// KeepVolumeFor is how long a volume stays after its app has stopped using it.
const KeepVolumeFor = 7 * 24 * time.Hour

// KeptVolume describes a volume that no app uses. Its data does not change, so one archive in Volume.Saved serves all who ask.
type KeptVolume struct {
	App     string     `json:"app"`
	Account string     `json:"account,omitempty"`
	Spec    VolumeSpec `json:"spec"`
	Folders []string   `json:"folders,omitempty"`
	Since   time.Time  `json:"since"`
	Until   time.Time  `json:"until,omitzero"` // zero until its host is heard from
	// Replaced is true if the app has gone on with an archive: after a restore, or while the host of this volume was lost.
	Replaced    bool `json:"replaced,omitempty"`
	StopTimeout int  `json:"stop_timeout,omitempty"` // of the app, which may still be ending
	// Secrets are those of a stopped app. They stay as long as its data, whose password or key they may have.
	Secrets KeptSecrets `json:"secrets,omitzero"`
	// Policy and Image are those of a stopped app, so that the image of the next one can be compared with the volume.
	Policy VolumePolicy  `json:"volume_policy,omitzero"`
	Image  hostapi.Image `json:"image,omitzero"`
}

// KeptSecrets has the variables and files of a stopped app, as in App.
type KeptSecrets struct {
	Sealed    []byte   `json:"sealed,omitempty"`
	Variables []string `json:"variables,omitempty"`
	Files     []File   `json:"files,omitempty"`
	Port      uint16   `json:"port,omitempty"` // which the variable PORT may have set
}

// KeptID returns the id of the object for the kept volume in a place. Names of apps have no dot.
func KeptID(place string) string { return "kept." + place }

func (v *Volume) isKept() bool { return v.Kept.App != "" }

// Keep returns the record that keeps the data of an app's volume where it is now.
func (v *Volume) Keep(a *App, now time.Time) *Volume {
	kept := &Volume{Tenure: v.Tenure, Place: cmp.Or(v.Old, v.Place), Made: v.Made,
		Copies: VolumeCopies{Newest: v.Copies.Newest, Previous: v.Copies.Previous},
		Kept:   KeptVolume{App: a.ID, Account: a.Account, Spec: a.Volume, Folders: a.Folders, Since: now, StopTimeout: a.StopTimeout}}
	if kept.Kept.Policy = a.Policy; a.Policy.Recorded {
		kept.Kept.Image, kept.CopiedFor = a.Image, v.CopiedFor
	}
	if v.Job != nil && v.Job.Move && v.Job.Archive.Digest != "" { // the app has not run since, and its host may be off by now
		kept.Saved, kept.Last.At = v.Job.Archive, now
	}
	return kept
}

// KeptOf returns the kept volumes of an account's apps with this name, the newest first.
func (c *Catalog) KeptOf(app, account string) (all []*Volume) {
	for _, v := range c.Kept {
		if v.Kept.App == app && v.Kept.Account == account {
			all = append(all, v)
		}
	}
	slices.SortFunc(all, func(x, y *Volume) int { return y.Kept.Since.Compare(x.Kept.Since) })
	return all
}

// ReplacedVolume returns the id of the newest volume that an app has left on a lost host, or "".
func (c *Catalog) ReplacedVolume(a *App) string {
	for _, v := range c.KeptOf(a.ID, a.Account) {
		if v.Kept.Replaced {
			return v.Place
		}
	}
	return ""
}

// DeleteKept returns the ops that delete a kept volume with its data.
func (c *Catalog) DeleteKept(v *Volume) []fsm.Op {
	ops := []fsm.Op{Volumes.Delete(KeptID(v.Place), v.Stored.Revision)}
	if c.Places[v.Place] != nil {
		ops = append(ops, Placements.Delete(v.Place, 0))
	}
	return ops
}

// UnderLegalHold reports whether an account is blocked for a legal reason. Its apps and their data may then be evidence.
func UnderLegalHold(v *fsm.View, account string) bool {
	if account == "" {
		return false
	}
	for b := range v.OpenOn(fsm.Target{Account: account}) {
		if b.Reason == fsm.ReasonLegal && (b.State == fsm.BlockActive || b.Paused()) {
			return true
		}
	}
	return false
}
