package apps

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

const (
	// defaultImageReadTime is how long one request may read whole images. Clients wait 30 seconds for the answer.
	defaultImageReadTime = 20 * time.Second
	// maxImageReads is how many images a node reads at once. Each takes a core, and up to 128 MiB.
	maxImageReads = 3
)

// tree returns the files of an image, or nil if they can't be read in time.
func (c *volumeChange) tree(ctx context.Context, digest string) *image.Tree {
	if tree, known := c.trees[digest]; known || digest == "" {
		return tree
	}
	ctx, cancel := context.WithDeadline(ctx, c.deadline)
	defer cancel()
	tree, err := c.readTree(ctx, digest)
	if err != nil {
		c.node.Log.Info("the files of an image could not be read", "image", digest, "error", err)
		c.busy = c.busy || c.waited && ctx.Err() != nil
	}
	c.trees[digest] = tree
	return tree
}

func (c *volumeChange) readTree(ctx context.Context, digest string) (*image.Tree, error) {
	c.waited = c.waited || len(c.imageReads) == maxImageReads
	select {
	case c.imageReads <- struct{}{}:
		defer func() { <-c.imageReads }()
		return c.images.Tree(ctx, digest)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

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

// seed returns the image files with which each folder began; nil for a folder whose files are unknown. See VolumePolicy.Seed.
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

// storeSeed sets VolumePolicy.Seed. It stores nothing as long as no image has had a file in these folders.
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
