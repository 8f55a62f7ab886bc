package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
)

// fileChanges says how the files of an image differ from those that a volume has from earlier images. The paths are absolute and sorted.
type fileChanges struct {
	changed, removed []string
	folders          []string // that differ, or could not be compared
	hadFiles         bool     // the earlier images had any file in the compared folders
}

// comparesFiles reports whether a request can change which of the image's files the volume hides.
func (c *volumeChange) comparesFiles(a *state.App) bool {
	return a.Image.Digest != c.before.Image.Digest || a.Policy.ImageFiles != c.before.Policy.ImageFiles
}

// checkImageFiles makes sure that the volume hides no change of the image without the customer knowing. Call it after changePolicy, and
// as the last check, because it stores a file.
func (c *volumeChange) checkImageFiles(ctx context.Context, a *state.App) error {
	if a.Volume.Path == "" || !c.comparesFiles(a) {
		return nil
	}
	a.Hidden = nil
	neverPlaced := c.before.Volume.Path != "" && c.catalog.VolumeOf(a).Place == ""
	if a.Reuses == "" && (a.Stored == nil || neverPlaced) { // the volume will begin with the files of this image
		a.Policy.Seed = hostapi.Image{}
		return nil
	}
	old, folders, pending := c.before.AllFolders(), a.AllFolders(), c.upgradeIsPending()
	added := slices.DeleteFunc(a.AllFolders(), func(folder string) bool { return slices.Contains(old, folder) })
	wanted, seed := c.list(ctx, a.Image.Digest, folders), c.seed(ctx, folders)
	present, merged := seed, c.mergedImage(a)
	if merged != "" {
		present = c.list(ctx, merged, folders)
	} else if last := c.before.Policy.Merged; last.Digest != "" {
		present = maps.Clone(seed)
		maps.Copy(present, c.storedListing(ctx, last))
	}
	hidden := compareFiles(old, present, wanted)
	// A new folder begins with the files of the new image. It would hide those of the present one if the app has to go back.
	hiddenLater := compareFiles(added, present, wanted)
	if a.Policy.ImageFiles == "" && !pending {
		if err := c.needChoice(ctx, hidden, hiddenLater); err != nil {
			return err
		}
	}
	switch differs := len(hidden.folders) > 0; {
	case a.MergesImageFiles():
		if differs || !c.before.MergesImageFiles() { // a restore may have brought older files back, which only the host can tell
			a.Policy.CopyRequest = state.NewID("j")
		}
		if len(hidden.removed) > 0 {
			c.warn(apitypes.WarnFilesRemain, hidden.removed, "the volume keeps files that the image no longer has: %s", pathList(hidden.removed))
		}
	case differs && pending:
		c.warnings = append(c.warnings, hiddenWarning(hidden.summary()))
	case differs:
		a.Hidden = hidden.summary()
	}
	if pending {
		return nil
	}
	if merged != "" && !a.MergesImageFiles() {
		maps.DeleteFunc(present, func(folder string, _ filetree.Files) bool { return slices.Contains(added, folder) })
		if err := c.storeListing(&a.Policy.Merged, present); err != nil {
			return err
		}
	}
	return c.storeSeed(a, seed, wanted, added)
}

// mergedImage returns the image whose files a host has last copied into the volume, or "" if it does not copy them.
func (c *volumeChange) mergedImage(a *state.App) string {
	switch place := c.catalog.Places[cmp.Or(c.catalog.VolumeOf(a).Place, a.Reuses)]; {
	case place != nil && place.Merge != nil:
		return place.Image.Digest
	case place == nil && c.before.MergesImageFiles():
		return c.before.Image.Digest
	}
	return ""
}

// needChoice refuses changes in an automatic folder. Whoever has named a folder knows that it hides the image, and gets a warning.
func (c *volumeChange) needChoice(ctx context.Context, hidden, hiddenLater fileChanges) error {
	automatic := slices.DeleteFunc(c.allAutomatic(ctx), state.Temporary)
	affects := func(changes fileChanges) bool {
		return slices.ContainsFunc(changes.folders, func(folder string) bool { return slices.Contains(automatic, folder) })
	}
	var why string
	switch {
	case affects(hidden):
		why = hiddenText(hidden.summary())
	case affects(hiddenLater) && hiddenLater.hadFiles:
		why = fmt.Sprintf("the image declares %s, where the present one has other files, which the volume would hide after a rollback",
			pathList(hiddenLater.folders))
	default:
		return nil
	}
	return api.RefuseField("body.image_files", nil, `is needed, because %s. Choose for this app. "copy": each update copies the volume, `+
		`then writes the image's changed files into it, and deletes nothing. "keep": the volume's files stay, and each such update warns`, why)
}

// compareFiles compares some folders of two listings. A folder by itself is no change, because it has no code.
func compareFiles(folders []string, present, wanted filetree.Listing) (all fileChanges) {
	for _, folder := range folders {
		found := len(all.changed) + len(all.removed)
		for name, fingerprint := range wanted[folder] {
			if was := present[folder][name]; was != fingerprint && (was != "" || fingerprint != filetree.Folder) {
				all.changed = append(all.changed, folder+"/"+name)
			}
		}
		for name, was := range present[folder] {
			all.hadFiles = all.hadFiles || was != filetree.Folder
			if wanted != nil && was != filetree.Folder && wanted[folder][name] == "" {
				all.removed = append(all.removed, folder+"/"+name)
			}
		}
		if wanted == nil || len(all.changed)+len(all.removed) > found {
			all.folders = append(all.folders, folder)
		}
	}
	slices.Sort(all.changed)
	slices.Sort(all.removed)
	return all
}

func (f fileChanges) summary() *state.HiddenFiles {
	paths := slices.Concat(f.changed, f.removed)
	return &state.HiddenFiles{Count: len(paths), First: firstPaths(paths)}
}

func hiddenText(h *state.HiddenFiles) string {
	if h.Count == 0 {
		return "the image could not be compared with the volume, which may hide changed files"
	}
	return "the volume hides files that the image has changed: " + apitypes.PathList(h.First, h.Count)
}

func hiddenWarning(h *state.HiddenFiles) apitypes.AppWarning {
	return apitypes.AppWarning{Code: apitypes.WarnFilesHidden, Paths: h.First, Count: h.Count,
		Text: hiddenText(h) + ". The app runs with the volume's old files; --image-files copy replaces them"}
}
