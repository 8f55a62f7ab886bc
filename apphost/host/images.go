package host

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/files"
)

const (
	largestImage = 20 << 30  // bytes, unpacked
	keepImage    = time.Hour // after its last use, because an update can be rolled back
)

// images fetches images and unpacks each once, for all containers that use it.
type images struct {
	dir    dir
	client *hostapi.Client

	cleaning sync.Mutex

	lock sync.Mutex
	busy map[string]*sync.Mutex // by digest
}

func (i *images) folder(want hostapi.Image) string {
	return i.dir.file(filepath.Join("images", strings.TrimPrefix(want.Digest, "sha256:")))
}

// has reports whether the image is here already, so that get returns at once.
func (i *images) has(want hostapi.Image) bool {
	_, err := os.Stat(filepath.Join(i.folder(want), "config.json"))
	return err == nil
}

// get returns the folder with the image's files.
func (i *images) get(ctx context.Context, want hostapi.Image) (_ string, _ image.Config, err error) {
	sum, ok := strings.CutPrefix(want.Digest, "sha256:")
	if b, err := hex.DecodeString(sum); !ok || err != nil || len(b) != 32 {
		return "", image.Config{}, fmt.Errorf("the fleet has sent %q, which is not a digest", want.Digest)
	}
	i.lock.Lock()
	if i.busy == nil {
		i.busy = map[string]*sync.Mutex{}
	}
	if i.busy[sum] == nil {
		i.busy[sum] = &sync.Mutex{}
	}
	one := i.busy[sum]
	i.lock.Unlock()
	one.Lock()
	defer one.Unlock()

	folder := i.folder(want)
	root := filepath.Join(folder, "root")
	var c image.Config
	if b, err := os.ReadFile(filepath.Join(folder, "config.json")); err == nil { // it is written last, so the image is complete
		now := time.Now()
		return root, c, errors.Join(json.Unmarshal(b, &c), os.Chtimes(folder, now, now))
	}
	if err := os.RemoveAll(folder); err != nil {
		return "", c, err
	}
	defer func() {
		if err != nil { // half of an image only fills the disk
			_ = os.RemoveAll(folder)
		}
	}()
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", c, err
	}
	file := filepath.Join(folder, "file")
	if err := i.fetch(ctx, want, file); err != nil {
		return "", c, err
	}
	in, err := os.Open(file)
	if err != nil {
		return "", c, err
	}
	defer in.Close()
	if c, err = image.Unpack(ctx, in, root, container.Shift, cmp.Or(want.Unpacked, largestImage)); err != nil {
		return "", c, fmt.Errorf("unpack the image: %w", err)
	}
	b, err := json.Marshal(c)
	if err != nil {
		return "", c, err
	}
	if err := unix.Syncfs(int(in.Fd())); err != nil { // or a power cut could leave config.json beside empty files
		return "", c, fmt.Errorf("write the image to disk: %w", err)
	}
	return root, c, errors.Join(os.Remove(file), files.ReplaceBytes(filepath.Join(folder, "config.json"), b))
}

func (i *images) fetch(ctx context.Context, want hostapi.Image, file string) error {
	out, err := os.OpenFile(file, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(i.client.Image(ctx, want, out), out.Close())
}

// clean removes images that no back has used for some time, and as many others as necessary so that those that are kept fit into room
// bytes. An image stays while a place has a container that was made from it.
func (i *images) clean(used []hostapi.Back, room int64) error {
	i.cleaning.Lock()
	defer i.cleaning.Unlock()
	now := time.Now()
	entries, err := os.ReadDir(i.dir.file("images"))
	if err != nil {
		return err
	}
	needed := map[string]bool{}
	for _, b := range used {
		needed[b.Image.Digest] = true
	}
	places, _ := os.ReadDir(i.dir.file("places")) // the service reports an error
	for _, p := range places {
		needed[placement.ImageOf(i.dir.place(p.Name()))] = true
	}
	var unused []fs.FileInfo
	for _, e := range entries {
		if needed["sha256:"+e.Name()] {
			_ = os.Chtimes(i.dir.file(filepath.Join("images", e.Name())), now, now) // after an error, it is only deleted earlier than planned
		} else if info, err := e.Info(); err == nil {
			unused = append(unused, info)
		}
	}
	slices.SortFunc(unused, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, info := range unused {
		folder := i.dir.file(filepath.Join("images", info.Name()))
		if size := spaceOf(folder); size <= room && now.Sub(info.ModTime()) <= keepImage {
			room -= size
		} else if err := errors.Join(os.RemoveAll(filepath.Join(folder, "config.json")), os.RemoveAll(folder)); err != nil {
			return err
		}
	}
	return nil
}

// spaceOf returns how many bytes an unpacked image takes. If that is not known, it is the size of the largest image.
func spaceOf(folder string) int64 {
	var c image.Config
	if text, err := os.ReadFile(filepath.Join(folder, "config.json")); err != nil || json.Unmarshal(text, &c) != nil {
		return largestImage
	}
	return cmp.Or(c.Unpacked, largestImage)
}
