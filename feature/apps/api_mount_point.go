package apps

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
)

// checkMountPoints refuses mounts that conflict with the image: a volume on a file, a config file on a folder, or a config file whose
// parent is a file. The check reads the whole image, so it runs only for paths that the request adds.
func (c *volumeChange) checkMountPoints(ctx context.Context, a *state.App) error {
	before, _ := state.Apps.Decode(a.Stored)
	mounts := map[string]image.Kind{}
	for _, folder := range a.AllFolders() {
		if !slices.Contains(before.AllFolders(), folder) {
			mounts[folder] = image.Folder
		}
	}
	parents := map[string]bool{}
	for _, path := range a.FilePaths() {
		if !slices.Contains(before.FilePaths(), path) {
			mounts[path] = image.File
			for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
				parents[dir] = true
			}
		}
	}
	if len(mounts) == 0 {
		return nil
	}
	tree := c.tree(ctx, a.Image.Digest)
	if tree == nil { // this fails open, because the host checks the paths again, and reports why the version does not start
		return nil
	}
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(mounts)), slices.Sorted(maps.Keys(parents))) {
		switch found := tree.Kind(path); {
		case mounts[path] == image.Folder && found == image.File:
			return refuseVolumeOnFile(path, "a file in the image")
		case mounts[path] == image.File && found == image.Folder:
			return api.RefuseField("body.set_files", nil, "has %q, which is a folder in the image; add the name of the file", path)
		case parents[path] && found == image.File:
			return api.RefuseField("body.set_files", nil, "has a path below %q, which is a file in the image", path)
		}
	}
	return nil
}
