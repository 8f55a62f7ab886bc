package apps

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
)

// changeFiles applies the fields SetFiles and UnsetFiles of a request to an app. Call it after the variables and the volume are applied.
func changeFiles(a *state.App, b *apitypes.AppRequest) error {
	present := a.FilePaths()
	for _, path := range b.UnsetFiles {
		if _, set := b.SetFiles[path]; set {
			return api.RefuseField("body.unset_files", nil, "has %.200q, which is also being set; either set or remove a file", path)
		}
		if !slices.Contains(present, path) {
			return api.RefuseField("body.unset_files", nil, "has %.200q, which is not one of the app's files. Its files: %s",
				path, cmp.Or(strings.Join(present, ", "), "none"))
		}
		a.UnsetFile(path)
	}
	sizes := map[string]int{}
	for _, f := range a.Files {
		sizes[f.Path] = f.Size
	}
	for path, content := range b.SetFiles {
		sizes[path] = len(content)
	}
	if why := state.FilesFault(sizes); why != "" {
		return api.RefuseField("body.set_files", nil, "%s", why)
	}
	for path := range sizes {
		_, isNew := b.SetFiles[path]
		switch {
		case !slices.ContainsFunc(a.AllFolders(), func(folder string) bool { return strings.HasPrefix(folder+"/", path+"/") }):
		case isNew:
			return api.RefuseField("body.set_files", nil, "has %q, which is a folder because of the app's volume", path)
		case b.Volume != nil:
			return refuseVolumeOnFile(path, "one of the app's files")
		}
	}
	for path, content := range b.SetFiles {
		if err := a.SetFile(path, content); err != nil {
			return err
		}
	}
	return nil
}

func refuseVolumeOnFile(path, what string) error {
	return api.RefuseField("body.volume", nil, "needs a folder, but %q is %s. To give the app a file, use --file PATH=LOCAL", path, what)
}
