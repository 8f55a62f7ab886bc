package apps

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/image"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/filestore"
)

const (
	partBytes = 4 << 20
	// unusedFor is how long an image without an app is kept, for example between its upload and "app run".
	unusedFor = time.Hour
	// imagesDir is the store's folder in a node's data directory.
	imagesDir = "apps/images"
)

// partQuery asks for the piece of a file that begins at an offset.
type partQuery struct {
	Digest string
	Offset int64
}

// part is a piece of an image's file. Nodes fetch images from each other in such pieces.
type part struct {
	Size int64 // of the file
	Data []byte
}

// askPart asks a node for a piece of a file.
const askPart fsm.Question[partQuery, part] = "app_image"

// imageName matches valid digests.
var imageName = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// errNoImage means that neither this node nor any other that answers has a file.
var errNoImage = errors.New("no node that answers has it; upload it again")

// images has the files of images on this node's disk, named by their digests.
type images struct {
	dir     string
	node    feature.Node
	largest int64
	free    func(dir string) (int64, error) // bytes on the disk

	lock     sync.Mutex
	fetching map[string]*fetch
}

// fetch is a file that is on its way from another node.
type fetch struct {
	done chan struct{}
	err  error
}

// newImages returns a store in dir for images of up to largest bytes.
func newImages(dir string, n feature.Node, largest int64) *images {
	return &images{dir: dir, node: n, largest: largest, free: freeBytes, fetching: map[string]*fetch{}}
}

func (i *images) file(digest string) string {
	return filepath.Join(i.dir, strings.TrimPrefix(digest, "sha256:"))
}

// temporary is the prefix of the names of files that are being written.
const temporary = "new-"

// create returns a temporary file, if the disk has room for size bytes. remove deletes the file unless it was renamed.
func (i *images) create(size int64) (f *os.File, remove func(), err error) {
	if err := os.MkdirAll(i.dir, 0o700); err != nil {
		return nil, nil, err
	}
	if err := i.room(size); err != nil {
		return nil, nil, err
	}
	if f, err = os.CreateTemp(i.dir, temporary); err != nil {
		return nil, nil, err
	}
	return f, func() {
		_ = f.Close() // closing it twice does no harm
		_ = os.Remove(f.Name())
	}, nil
}

// add reads an image from an archive, such as "docker save" makes, and stores it. size is that of the archive, or -1 if it is unknown.
func (i *images) add(ctx context.Context, archive io.Reader, size int64, name, arch string) (hostapi.Image, image.Config, error) {
	in, remove, err := i.create(3 * max(size, 0)) // for the archive, its uncompressed copy, and the image in the fleet's form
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
	o := image.Options{Name: name, Arch: arch, Largest: i.largest, Scratch: i.dir, Guard: i}
	stored, config, err := image.Store(ctx, in.Name(), i.Guarded(out), o)
	if errors.Is(err, errFull) {
		return stored, config, errFull
	}
	if err != nil {
		return stored, config, fmt.Errorf("%w%w", errArchive, err)
	}
	return stored, config, i.keep(out, stored.Digest)
}

// errArchive marks errors whose cause is the archive and not this node. It adds no text to them.
var errArchive = errors.New("")

func (i *images) keep(f *os.File, digest string) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), i.file(digest))
}

// answer returns a piece of a file, or nil if this node does not have the file.
func (i *images) answer(_ context.Context, q partQuery) *part {
	if !imageName.MatchString(q.Digest) || q.Offset < 0 {
		return nil
	}
	f, err := os.Open(i.file(q.Digest))
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	b := make([]byte, partBytes)
	n, err := f.ReadAt(b, q.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil
	}
	return &part{Size: info.Size(), Data: b[:n]}
}

// open returns an image's file. It fetches the file from another node first, if need be.
func (i *images) open(ctx context.Context, digest string) (*os.File, error) {
	f, err := os.Open(i.file(digest))
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if err := i.fetch(ctx, digest); err != nil {
		return nil, err
	}
	return os.Open(i.file(digest))
}

// fetch gets a file from another node. Concurrent callers share one download.
func (i *images) fetch(ctx context.Context, digest string) error {
	i.lock.Lock()
	running := i.fetching[digest]
	if running == nil {
		running = &fetch{done: make(chan struct{})}
		i.fetching[digest] = running
		go func() { // the download goes on for other callers if this one hangs up
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Hour)
			defer cancel()
			running.err = i.get(ctx, digest)
			i.lock.Lock()
			delete(i.fetching, digest)
			i.lock.Unlock()
			close(running.done)
		}()
	}
	i.lock.Unlock()
	select {
	case <-running.done:
		return running.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (i *images) get(ctx context.Context, digest string) error {
	if !imageName.MatchString(digest) {
		return errNoImage
	}
	out, remove, err := i.create(0)
	if err != nil {
		return err
	}
	defer remove()
	var nodes []string
	for n := range i.node.View().Members() {
		if n.ID != i.node.ID {
			nodes = append(nodes, n.ID)
		}
	}
	name := strings.TrimPrefix(digest, "sha256:")
	slices.SortFunc(nodes, func(a, b string) int { return strings.Compare(filestore.Rank(name, a), filestore.Rank(name, b)) })
	sum := sha256.New()
	for done := int64(0); ; {
		p, err := i.part(ctx, &nodes, partQuery{digest, done})
		if err == nil && done == 0 {
			err = i.room(p.Size)
		}
		if err != nil {
			return err
		}
		if _, err := io.MultiWriter(i.Guarded(out), sum).Write(p.Data); err != nil {
			return err
		}
		if done += int64(len(p.Data)); done >= p.Size {
			break
		}
	}
	if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); got != digest {
		return fmt.Errorf("the file that other nodes have is damaged: its digest is %s", got)
	}
	return i.keep(out, digest)
}

// part asks one node after the other for a piece. Nodes that can't send it are removed from the list.
func (i *images) part(ctx context.Context, nodes *[]string, q partQuery) (*part, error) {
	for ; len(*nodes) > 0; *nodes = (*nodes)[1:] {
		report, err := i.node.Ask(ctx, (*nodes)[0], askPart.Ask(q))
		if err != nil {
			continue
		}
		if p := askPart.Answer(&report); p != nil && (len(p.Data) > 0 || q.Offset >= p.Size) {
			return p, nil
		}
	}
	return nil, errNoImage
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

// addFile stores a file as it is.
func (i *images) addFile(content io.Reader) (stored hostapi.Image, err error) {
	out, remove, err := i.create(0)
	if err != nil {
		return stored, err
	}
	defer remove()
	sum := sha256.New()
	if stored.Size, err = io.Copy(io.MultiWriter(i.Guarded(out), sum), content); err != nil {
		return stored, err
	}
	stored.Digest = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	return stored, i.keep(out, stored.Digest)
}

// describeImage returns the sizes and the config of an image. Like Open, it may fetch the file first.
func (i *images) describeImage(ctx context.Context, digest string) (hostapi.Image, image.Config, error) {
	if !imageName.MatchString(digest) {
		return hostapi.Image{}, image.Config{}, errNoImage
	}
	file, err := i.open(ctx, digest)
	if err != nil {
		return hostapi.Image{}, image.Config{}, err
	}
	defer file.Close()
	size, config, err := describe(file)
	return hostapi.Image{Digest: digest, Size: size, Unpacked: config.Unpacked}, config, err
}
