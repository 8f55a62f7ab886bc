package apps

import (
	"context"
	"path"
	"slices"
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
// 0.11. If the first image has declared one too, the customer has declined it.
func (c *volumeChange) ignoredFolders(ctx context.Context, declared []string) []string {
	if c.before.Policy.Recorded || c.before.Backs != 1 {
		return nil
	}
	resolve := c.resolver(ctx, c.before.Image.Digest)
	return slices.DeleteFunc(slices.Clone(declared), func(folder string) bool {
		return keeps(c.before.AllFolders(), folder, resolve) || covers(c.declared(ctx, c.oldestImage()), folder)
	})
}

// leavesIgnoredFolders reports whether the app has ignoredFolders that the request does not deal with, because it has no new image. Once
// the policy is recorded, they would count as declined.
func (c *volumeChange) leavesIgnoredFolders(ctx context.Context) bool {
	return len(c.unsaved) == 0 && len(c.ignoredFolders(ctx, c.declared(ctx, c.before.Image.Digest))) > 0
}
