package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/apphost/filetree"
)

const (
	entryCost = 4096 // bytes of a block of the disk
	maxIDs    = 65536
	nobody    = 65534
)

// Unpack writes the files of an image in the fleet's form into an empty folder. shift is added to the user and group ids of the files, and
// largest limits the bytes that the files take.
//
// The image is not trusted: every path goes through os.Root, so nothing outside the folder is read or written.
func Unpack(ctx context.Context, in io.Reader, dir string, shift int, largest int64) (Config, error) {
	z, err := zstd.NewReader(in, zstd.WithDecoderMaxMemory(256<<20), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return Config{}, err
	}
	defer z.Close()
	t := tar.NewReader(contextReader{ctx, z})
	c, err := readConfig(t)
	if err != nil {
		return c, err
	}
	if err := os.Lchown(dir, shift, shift); err != nil {
		return c, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return c, err
	}
	defer func() { _ = root.Close() }()
	u := &unpacker{root: root, shift: shift, left: largest}
	for i := range c.Layers {
		if _, err := t.Next(); err != nil {
			return c, fmt.Errorf("layer %d is missing: %w", i+1, err)
		}
		if err := u.layer(tar.NewReader(t)); err != nil {
			return c, fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return c, nil
}

// spaceOf returns how many bytes a file takes on a disk: whole blocks, and at least one.
func spaceOf(h *tar.Header) int64 { return (min(h.Size, 1<<50)/entryCost + 1) * entryCost }

type unpacker struct {
	root  *os.Root
	shift int
	left  int64           // bytes
	mine  map[string]bool // files that the present layer has written, and the folders above them
}

// layer writes the files of one layer over those of the layers below it.
func (u *unpacker) layer(t *tar.Reader) error {
	u.mine = map[string]bool{}
	for {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			if u.left -= spaceOf(h); u.left < 0 {
				return errTooLarge
			}
			err = u.entry(h, t)
		}
		if err != nil {
			return err
		}
	}
}

func (u *unpacker) entry(h *tar.Header, content io.Reader) error {
	if strings.Contains("/"+h.Name+"/", "/../") {
		return fmt.Errorf("%q leads out of the image", h.Name)
	}
	name := strings.TrimPrefix(path.Clean("/"+h.Name), "/")
	if name == "" {
		return nil
	}
	dir, base := path.Split(name)
	dir, err := u.resolve(dir)
	if err != nil {
		return err
	}
	if err := u.folders(dir); err != nil {
		return err
	}
	for above := path.Dir(dir); above != "." && !u.mine[above]; above = path.Dir(above) {
		u.mine[above] = true
	}
	if hidden, ok := strings.CutPrefix(base, ".wh."); ok {
		return u.hide(dir, hidden)
	}
	name = dir + base
	u.mine[name] = true
	if old, err := u.root.Lstat(name); err == nil && (!old.IsDir() || h.Typeflag != tar.TypeDir) {
		if err := u.root.RemoveAll(name); err != nil {
			return err
		}
	}
	return u.write(name, h, content)
}

// resolve follows the links in the path of a folder as the container will: a link to /run leads to the image's own /run. The result ends in
// "/" or is empty.
func (u *unpacker) resolve(dir string) (string, error) {
	resolved, err := filetree.ResolveIn(u.root, dir)
	if err != nil || resolved == "/" {
		return "", err
	}
	return resolved[1:] + "/", nil
}

// folders makes the parent folders that the archive does not contain. It gives them to the container's root, or the app could not write
// there.
func (u *unpacker) folders(dir string) error {
	for i := range dir {
		if dir[i] != '/' {
			continue
		}
		err := u.root.Mkdir(dir[:i], 0o755)
		if err == nil {
			err = u.root.Lchown(dir[:i], u.shift, u.shift)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// hide applies a whiteout (a file whose name begins with ".wh."): it removes a file, or all files of a folder. Wherever it stands in its
// layer, it hides only what lower layers have.
func (u *unpacker) hide(dir, name string) error {
	switch name {
	case "", ".", "..":
		return fmt.Errorf("%q is not a file that a layer can hide", name)
	case ".wh..opq":
		return u.removeLowerIn(path.Clean(dir))
	}
	return u.removeLower(dir + name)
}

func (u *unpacker) removeLower(name string) error {
	if !u.mine[name] {
		return u.root.RemoveAll(name)
	}
	if info, err := u.root.Lstat(name); err == nil && info.IsDir() {
		return u.removeLowerIn(name)
	}
	return nil
}

func (u *unpacker) removeLowerIn(dir string) error {
	entries, err := fs.ReadDir(u.root.FS(), dir)
	for _, e := range entries {
		err = errors.Join(err, u.removeLower(path.Join(dir, e.Name())))
	}
	return err
}

func (u *unpacker) write(name string, h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		if err := u.root.Mkdir(name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	case tar.TypeReg:
		f, err := u.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	case tar.TypeSymlink:
		if err := u.root.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return u.root.Lchown(name, u.owner(h.Uid), u.owner(h.Gid))
	case tar.TypeLink:
		dir, base := path.Split(strings.TrimPrefix(path.Clean("/"+h.Linkname), "/"))
		dir, err := u.resolve(dir)
		if err != nil {
			return err
		}
		return u.root.Link(dir+base, name)
	default: // devices and pipes: the runtime gives the container its own /dev
		return nil
	}
	if err := u.root.Lchown(name, u.owner(h.Uid), u.owner(h.Gid)); err != nil {
		return err
	}
	// The mode is set after the owner, because a change of the owner clears setuid. A setuid program gets the rights of a user of the
	// container, who has none on the host.
	if err := u.root.Chmod(name, h.FileInfo().Mode()&(fs.ModePerm|fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky)); err != nil {
		return err
	}
	return u.root.Chtimes(name, h.ModTime, h.ModTime) // Python compares file times, and web servers show them
}

// owner returns the id on the host for an id in the image. An id that containers do not have becomes that of nobody.
func (u *unpacker) owner(id int) int {
	if id < 0 || id >= maxIDs {
		id = nobody
	}
	return id + u.shift
}
