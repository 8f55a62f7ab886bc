package apps

import (
	"context"
	"path"
	"slices"

	"github.com/palisade/palisade/apphost/filetree"
)

// inferAutomatic returns the automatic folders of a volume from before state.FormatVolumePolicy: those that the app's first or present
// image declares. The customer may have named them as well.
func (c *volumeChange) inferAutomatic(ctx context.Context) []string {
	_, first, _ := c.images.Describe(ctx, c.oldestImage()) // an image that can't be read declares nothing
	_, present, _ := c.images.Describe(ctx, c.before.Image.Digest)
	declared := slices.Concat(first.Volumes, present.Volumes)
	return slices.DeleteFunc(c.before.AllFolders(), func(folder string) bool {
		return !slices.ContainsFunc(declared, func(other string) bool { return path.Join("/", other) == folder })
	})
}

// ignoredFolders returns which of the folders that the present image declares are not kept only because they came with an update under
// 0.11. The customer has declined one if the first image has declared it too, or by naming a part of it since then.
func (c *volumeChange) ignoredFolders(ctx context.Context, declared []string) []string {
	if c.before.Backs != 1 {
		return nil
	}
	resolve, policy := c.resolver(ctx, c.before.Image.Digest), c.before.Policy
	return slices.DeleteFunc(slices.Clone(declared), func(folder string) bool {
		isNamedPart := func(part string) bool {
			return policy.Recorded && !slices.Contains(policy.Automatic, part) && filetree.Within(resolve(part), resolve(folder))
		}
		return keeps(c.before.AllFolders(), folder, resolve) || slices.ContainsFunc(c.before.AllFolders(), isNamedPart) ||
			covers(c.declared(ctx, c.oldestImage()), folder)
	})
}
