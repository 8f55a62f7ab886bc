package apps

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
)

// addDeclaredFolders adds the folders that a new image declares with VOLUME to a request. withImage is as in requestedApp.
func (c *volumeChange) addDeclaredFolders(ctx context.Context, b *apitypes.AppRequest, withImage bool) error {
	asked, folders := *cmp.Or(b.Volume, &state.VolumeSpec{}), c.before.AllFolders()
	switch {
	case asked.Path != "":
		b.VolumeFolders = append(b.VolumeFolders, c.impliedFolders(ctx, append([]string{asked.Path}, b.VolumeFolders...))...)
		folders = append([]string{asked.Path}, b.VolumeFolders...)
	case len(b.VolumeFolders) > 0: // changeVolume refuses this
		return nil
	case b.NoVolume && !withImage && len(folders) > 0:
		return api.RefuseField("body.no_volume", true, `can't remove the volume of an app; "palisade app rm" deletes the app with its data`)
	}
	switch {
	case b.NoVolume, c.before.Policy.NoVolume:
		return nil
	case withImage && b.Image == "" && len(folders) == 0: // a check before the upload: the image may declare the folders for these settings
		b.Volume, b.DailyCopy, b.StopForCopy = nil, nil, nil
		return nil
	case b.Image == "", b.Image == c.before.Image.Digest:
		return nil
	}
	switch _, config, err := c.images.Describe(ctx, b.Image); {
	case errors.Is(err, imagestore.ErrNoImage), errors.Is(err, fs.ErrNotExist):
		return errNotStored(b.Image)
	case err != nil:
		return err
	case len(config.Volumes) > maxDeclaredFolders:
		return api.RefuseField("body.no_volume", nil,
			"is needed, because the image declares more than %d folders; name those to keep with --volume", maxDeclaredFolders)
	case len(folders) == 0 && len(config.Volumes) > 0 && len(c.declared(ctx, b.Image)) == 0: // these settings are for temporary folders
		b.Volume, b.DailyCopy, b.StopForCopy = nil, nil, nil
	}
	if c.chooseAutomatic(ctx, b.Image, folders); len(c.automatic) == 0 {
		return nil
	}
	all := slices.Concat(folders, c.automatic)
	if why := c.declaredVolumeFault(b, all); why != "" && state.FoldersFault(folders, c.before.AllFolders()) == "" {
		return api.RefuseField("body.no_volume", nil, "is needed to run this app without keeping its data: "+
			"the image declares VOLUME %.300q, but a volume %s", strings.Join(c.automatic, " "), why)
	}
	b.Volume, b.VolumeFolders = &state.VolumeSpec{Path: all[0], Size: asked.Size}, all[1:]
	return nil
}

// impliedFolders returns the folders of the volume that a request need not name: the automatic ones, so that the command that has created
// an app can be repeated, and those inside a named one.
func (c *volumeChange) impliedFolders(ctx context.Context, named []string) []string {
	automatic := c.wasAutomatic(ctx)
	return slices.DeleteFunc(c.before.AllFolders(), func(folder string) bool {
		return slices.Contains(named, folder) || !slices.Contains(automatic, folder) && !covers(named, folder)
	})
}

// chooseAutomatic decides which of an image's declared folders to add to the given ones. It sets c.automatic, c.unlinked and c.unsaved.
func (c *volumeChange) chooseAutomatic(ctx context.Context, image string, folders []string) {
	resolve, declared := c.resolver(ctx, image), c.declared(ctx, image)
	earlier := c.declared(ctx, c.before.Image.Digest)
	c.unsaved = c.ignoredFolders(ctx, earlier)
	slices.SortStableFunc(declared, func(x, y string) int { return cmp.Compare(resolve(x), resolve(y)) }) // a folder before those inside it
	for _, folder := range declared {
		isPart := func(named string) bool { // whoever names a part of a declared folder has chosen that part
			return !slices.Contains(c.before.AllFolders(), named) && filetree.Within(resolve(named), resolve(folder))
		}
		if len(c.automatic) > state.MaxFolders { // the request is refused
			return
		}
		if keeps(slices.Concat(folders, c.automatic), folder, resolve) || slices.ContainsFunc(folders, isPart) {
			continue
		}
		switch declined := covers(earlier, folder) && !covers(c.unsaved, folder); {
		case keeps(c.before.AllFolders(), folder, c.resolver(ctx, c.before.Image.Digest)):
			c.automatic, c.unlinked = append(c.automatic, folder), append(c.unlinked, folder)
		case !declined:
			c.automatic = append(c.automatic, folder)
		}
	}
}

// covers reports whether a path is one of the folders, or lies in one.
func covers(folders []string, path string) bool { return filetree.Innermost(folders, path) != "" }

// keeps is like covers, but also follows the links of an image.
func keeps(folders []string, path string, resolve func(string) string) bool {
	return covers(folders, path) || slices.ContainsFunc(folders, func(f string) bool { return filetree.Within(resolve(path), resolve(f)) })
}

// declaredVolumeFault says why the app of a request can't have a volume with these folders, "" if it can.
func (c *volumeChange) declaredVolumeFault(b *apitypes.AppRequest, folders []string) string {
	switch {
	case cmp.Or(b.Backs, c.before.Backs) > 1:
		return "is only for an app with one replica"
	case len(b.Before) > 0 || c.before.Before != nil:
		return "can't be used by the command before a new version"
	}
	return state.FoldersFault(folders, c.before.AllFolders())
}

// warnOfLostFiles warns of what the app will write outside its volume, after a request with an image.
func (c *volumeChange) warnOfLostFiles(ctx context.Context, a *state.App, b *apitypes.AppRequest) {
	if b.Image == "" || b.NoVolume {
		return
	}
	resolve := c.resolver(ctx, b.Image)
	lost := slices.DeleteFunc(c.declared(ctx, b.Image), func(folder string) bool { return keeps(a.AllFolders(), folder, resolve) })
	switch {
	case len(lost) > 0:
		c.warn(apitypes.WarnFolderNotKept, lost,
			"the image declares VOLUME %s, but what the app writes there is lost with each update. See --volume", pathList(lost))
	case a.Stored == nil && a.Volume.Path == "":
		c.warn(apitypes.WarnFilesLost, nil, "the image declares no VOLUME for data, so all that the app writes is lost with each update, "+
			"and when its app host leaves. If it stores data, as Redis does in /data, add --volume FOLDER")
	}
}
