package imagestore

import (
	"context"

	"github.com/palisade/palisade/apphost/filetree"
	"github.com/palisade/palisade/apphost/image"
)

// Tree returns the files of an image. Like Open, it may fetch the file first.
func (i *Store) Tree(ctx context.Context, digest string) (*image.Tree, error) {
	file, err := i.Open(ctx, digest)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadTree(ctx, file)
}

// Listing reads a file that has a filetree.Listing. Like Open, it may fetch the file first.
func (i *Store) Listing(ctx context.Context, digest string) (filetree.Listing, error) {
	file, err := i.Open(ctx, digest)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return filetree.Decode(file)
}
