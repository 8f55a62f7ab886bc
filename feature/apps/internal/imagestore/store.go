// Package imagestore keeps container images and the archives of volumes on a node's disk, and fetches missing ones from other nodes.
package imagestore

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/linux/sandbox"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	partBytes = 4 << 20
	// UnusedFor is how long an image without an app is kept, for example between its upload and "app run".
	UnusedFor = time.Hour
	// Dir is the store's folder in a node's data directory.
	Dir = shared.AppFilesDir
)

// Digest matches valid digests.
var Digest = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// ErrNoImage means that neither this node nor any other that answers has a file.
var ErrNoImage = errors.New("no node that answers has it; upload it again")

// Store has the files of images on this node's disk, named by their digests.
type Store struct {
	// Created is woken when a file is created, which Clean may have to delete later. It may be nil.
	Created chan struct{}

	dir     string
	node    feature.Node
	largest int64
	free    func(dir string) (int64, error) // bytes on the disk

	convert    func(context.Context, conversion) (converted, error)
	converting chan struct{} // a semaphore

	lock     sync.Mutex
	fetching map[string]*fetch
}

// New returns a store in dir for images of up to largest bytes.
func New(dir string, n feature.Node, largest int64) *Store {
	i := &Store{dir: dir, node: n, largest: largest, free: freeBytes, fetching: map[string]*fetch{}}
	i.convert, i.converting = i.convertInChild, make(chan struct{}, maxConversions)
	return i
}

func (i *Store) file(digest string) string {
	return filepath.Join(i.dir, strings.TrimPrefix(digest, "sha256:"))
}

// temporary is the prefix of the names of files that are being written.
const temporary = "new-"

// create returns a temporary file, if the disk has room for size bytes. remove deletes the file unless it was renamed.
func (i *Store) create(size int64) (f *os.File, remove func(), err error) {
	if err := os.MkdirAll(i.dir, 0o700); err != nil {
		return nil, nil, err
	}
	if err := i.room(size); err != nil {
		return nil, nil, err
	}
	if f, err = os.CreateTemp(i.dir, temporary); err != nil {
		return nil, nil, err
	}
	loop.Wake(i.Created)
	return f, func() {
		_ = f.Close() // closing it twice does no harm
		_ = os.Remove(f.Name())
	}, nil
}

// Upload describes the archive of an image.
type Upload struct {
	Size       int64  // bytes; -1 if it is unknown
	Name, Arch string // see image.Options
	Base       string // digest of a stored image whose layers the archive may lack, or ""
}

// Add reads an image from an archive, such as "docker save" makes, and stores it. It returns ErrNoImage if the base can't be read.
func (i *Store) Add(ctx context.Context, archive io.Reader, u Upload) (hostapi.Image, image.Config, error) {
	if u.Base != "" {
		if _, _, err := i.Describe(ctx, u.Base); err != nil {
			return hostapi.Image{}, image.Config{}, errors.Join(ErrNoImage, err)
		}
	}
	in, remove, err := i.create(3 * max(u.Size, 0)) // for the archive, its uncompressed copy, and the image in the fleet's form
	if err != nil {
		return hostapi.Image{}, image.Config{}, err
	}
	defer remove()
	if _, err := io.Copy(i.Guarded(in), archive); err != nil {
		return hostapi.Image{}, image.Config{}, err
	}
	out, removeOut, err := i.create(0)
	if err != nil {
		return hostapi.Image{}, image.Config{}, err
	}
	defer removeOut()
	c, err := i.convert(ctx, conversion{
		In: filepath.Base(in.Name()), Out: filepath.Base(out.Name()), Name: u.Name, Arch: u.Arch, Base: u.Base, Largest: i.largest,
	})
	switch {
	case c.DiskFull:
		err = ErrFull
	case c.BadBase:
		err = ErrNoImage
	case err == nil:
		err = i.keep(out, c.Image.Digest)
	case !errors.Is(err, sandbox.ErrUnavailable):
		err = fmt.Errorf("%w%w", ErrArchive, err)
	}
	return c.Image, c.Config, err
}

// ErrArchive marks errors whose cause is the archive and not this node. It adds no text to them.
var ErrArchive = errors.New("")

func (i *Store) keep(f *os.File, digest string) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), i.file(digest)); err != nil {
		return err
	}
	dir, err := os.Open(i.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// describe returns the size of an image's file and the image's config.
func describe(f *os.File) (int64, image.Config, error) {
	var c image.Config
	info, err := f.Stat()
	if err != nil {
		return 0, c, err
	}
	z, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return 0, c, err
	}
	defer z.Close()
	t := tar.NewReader(z)
	if _, err := t.Next(); err != nil { // the config comes first, see package image
		return 0, c, err
	}
	return info.Size(), c, json.NewDecoder(t).Decode(&c)
}

// AddFile stores a file as it is.
func (i *Store) AddFile(content io.Reader) (hostapi.Image, error) {
	return i.AddChecked(content, func(io.Reader) error { return nil })
}

// AddChecked stores a file unless check, which is called after the whole file has arrived, returns an error.
func (i *Store) AddChecked(content io.Reader, check func(io.Reader) error) (stored hostapi.Image, err error) {
	out, remove, err := i.create(0)
	if err != nil {
		return stored, err
	}
	defer remove()
	sum := sha256.New()
	if stored.Size, err = io.Copy(io.MultiWriter(i.Guarded(out), sum), content); err != nil {
		return stored, err
	}
	if err := check(io.NewSectionReader(out, 0, stored.Size)); err != nil {
		return stored, err
	}
	stored.Digest = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	return stored, i.keep(out, stored.Digest)
}

// Describe returns the sizes and the config of an image. Like Open, it may fetch the file first.
func (i *Store) Describe(ctx context.Context, digest string) (hostapi.Image, image.Config, error) {
	if !Digest.MatchString(digest) {
		return hostapi.Image{}, image.Config{}, ErrNoImage
	}
	file, err := i.Open(ctx, digest)
	if err != nil {
		return hostapi.Image{}, image.Config{}, err
	}
	defer file.Close()
	size, config, err := describe(file)
	return hostapi.Image{Digest: digest, Size: size, Unpacked: config.Unpacked}, config, err
}

// Clean deletes images that no app uses, and what an interrupted upload has left.
func (i *Store) Clean(used map[string]bool, now time.Time) error {
	entries, err := os.ReadDir(i.dir)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return used["sha256:"+e.Name()] })
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			continue // it was deleted or renamed just now
		}
		limit := UnusedFor
		if strings.HasPrefix(e.Name(), temporary) {
			limit = 2 * time.Hour // an upload may take an hour
		}
		if now.Sub(info.ModTime()) > limit {
			if err := os.RemoveAll(filepath.Join(i.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
