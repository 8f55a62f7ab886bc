package cli

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// setVolume puts the flags about the volume into a request.
func (c *runCmd) setVolume(body *apitypes.AppRequest) error {
	var folders []string
	for _, folder := range c.Volume {
		if folder != "" && !slices.Contains(folders, path.Clean(folder)) {
			folders = append(folders, path.Clean(folder))
		}
	}
	if why := state.FoldersFault(folders, nil); why != "" {
		return errors.New("--volume " + why)
	}
	if len(folders) > 0 {
		body.Volume, body.VolumeFolders = &state.VolumeSpec{Path: folders[0], Size: int64(c.VolumeSize)}, folders[1:]
	} else if c.VolumeSize != 0 {
		body.Volume = &state.VolumeSpec{Size: int64(c.VolumeSize)}
	}
	body.NoVolume, body.DailyCopy, body.StopForCopy = c.NoVolume, c.DailyCopy, c.StopForCopy
	body.DiscardFiles, body.ImageFiles, body.Failover = c.DiscardFiles, c.ImageFiles, c.Failover
	return nil
}

func foldersOf(a *apitypes.AppStatus) []string {
	if a.Volume == nil {
		return nil
	}
	return append([]string{a.Volume.Path}, a.VolumeFolders...)
}

func printWarnings(t console.Terminal, a *apitypes.AppStatus) {
	for _, w := range a.Warnings {
		t.Note("Warning: %s.\n", w.Text)
	}
}

// imageFilesText says what happens to the files that an image changes in the volume.
func imageFilesText(a *apitypes.AppStatus) string {
	switch {
	case a.Volume == nil:
		return ""
	case a.Volume.ImageFiles == state.ImageFilesCopy:
		return "copied into the volume, after a copy of it"
	case a.Volume.ImageFiles == state.ImageFilesKeep:
		return "hidden by the volume, with a warning"
	}
	return "not chosen yet; see --image-files"
}

func warnOfSpace(t console.Terminal, a *apitypes.AppStatus) {
	switch v := a.Volume; {
	case v == nil:
	case v.ActualSize > 0:
		t.Note("Warning: the volume has not grown yet, and still has %s. See palisade app logs %s.\n", host.Size(v.ActualSize), a.Name)
	case v.NearlyFull:
		t.Note("Warning: the volume is %d %% full. Enlarge it with: palisade app update %s --volume-size SIZE\n", v.Percent, a.Name)
	}
}

func volumeText(a *apitypes.AppStatus) string {
	v := a.Volume
	if v == nil {
		return "none, so what the app writes is lost with each update"
	}
	out := fmt.Sprintf("%s, %s", strings.Join(foldersOf(a), " "), host.Size(v.Size))
	if v.Used != nil {
		out += fmt.Sprintf(", %d %% full", v.Percent)
	}
	if v.Failover {
		out += "; if its app host is away, the app starts elsewhere without these files"
	} else if v.Temporary {
		out += fmt.Sprintf("; its files bind the app to one app host, unless you run palisade app update %s --failover", a.Name)
	}
	if v.Replaced != "" {
		out += fmt.Sprintf("; the volume that it replaced may have newer data: palisade app volume save %s FILE", v.Replaced)
	}
	return out
}

// copyText describes the copies of an app's volume.
func copyText(a *apitypes.AppStatus) string {
	v := a.Volume
	if v == nil {
		return ""
	}
	out := "none, so the data is on only one app host"
	if !v.Copied.IsZero() {
		out = "from " + text.Time(v.Copied)
	}
	if !v.PreviousCopy.IsZero() {
		out += " and " + text.Time(v.PreviousCopy)
	}
	switch {
	case !v.DailyCopy:
		out += fmt.Sprintf("; turn on the daily copy with palisade app update %s --daily-copy", a.Name)
	case v.CopyOverdue:
		out += "; the daily copy is overdue"
	default:
		out += "; the daily copy is on"
	}
	switch {
	case v.LiveCopy:
		out += "; the app keeps running during a copy"
	case v.LiveDailyCopy:
		out += "; the app keeps running during the daily copy, but a copy on request restarts it"
	default:
		out += "; a copy now restarts the app"
	}
	if v.CopyJob != "" {
		out += "; one is being made"
	} else if v.LastCopyJob != nil && v.LastCopyJob.Fault != "" {
		out += "; the last attempt failed: " + v.LastCopyJob.Fault
	}
	return out
}
