package apps

import (
	"bytes"
	"context"
	"slices"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// list returns the files of an image in these folders, or nil if they are unknown.
func (c *volumeChange) list(ctx context.Context, digest string, folders []string) filetree.Listing {
	tree := c.tree(ctx, digest)
	if tree == nil {
		return nil
	}
	listing, err := tree.List(folders)
	if err != nil {
		c.node.Log.Info("the files of an image could not be listed", "image", digest, "error", err)
	}
	return listing
}

// seed returns VolumePolicy.Seed for all folders. Those whose files are unknown are nil.
func (c *volumeChange) seed(ctx context.Context, folders []string) filetree.Listing {
	seed := filetree.Listing{}
	if stored := c.before.Policy.Seed; stored.Digest != "" {
		if seed = c.storedListing(ctx, stored); seed == nil {
			return filetree.Listing{}
		}
	}
	var first, present filetree.Listing
	for _, folder := range folders {
		switch {
		case seed[folder] != nil:
		case !c.before.Policy.Recorded && slices.Contains(c.before.AllFolders(), folder): // earlier updates may have been hidden
			if first == nil {
				first = c.list(ctx, c.oldestImage(), folders)
			}
			seed[folder] = first[folder]
		default:
			if present == nil {
				present = c.list(ctx, c.before.Image.Digest, folders)
			}
			seed[folder] = present[folder]
		}
	}
	return seed
}

// storeSeed sets VolumePolicy.Seed. Without a file in any folder, it needs none.
func (c *volumeChange) storeSeed(a *state.App, known, wanted filetree.Listing, added []string) error {
	seed, needed := filetree.Listing{}, a.Policy.Seed.Digest != ""
	for _, folder := range a.AllFolders() {
		seed[folder] = known[folder] // if they are unknown, all of the image's files count as changed
		if slices.Contains(added, folder) {
			seed[folder] = wanted[folder]
		}
		needed = needed || wanted == nil || len(known[folder])+len(wanted[folder]) > 0
	}
	if !needed {
		return nil
	}
	return c.storeListing(&a.Policy.Seed, seed)
}

// storedListing reads a listing from the store of images. It returns nil if it can't.
func (c *volumeChange) storedListing(ctx context.Context, file hostapi.Image) filetree.Listing {
	listing, err := c.images.Listing(ctx, file.Digest)
	if err != nil {
		c.node.Log.Info("the list of a volume's files could not be read", "file", file.Digest, "error", err)
		return nil
	}
	return listing
}

func (c *volumeChange) storeListing(to *hostapi.Image, listing filetree.Listing) (err error) {
	if len(listing) > 0 { // an empty file can't be stored
		*to, err = archiveResult(c.images.AddFile(bytes.NewReader(listing.Encode())))
	}
	return err
}
