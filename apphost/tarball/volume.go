package tarball

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/filetree"
)

// A volume's first folder is the root of its archive. Its other folders are beside the first one on disk, where the app does not see
// them twice, and below foldersInArchive in the archive. Unpacking leaves them there until Volume.Folder asks for them, so an app or a
// host that knows fewer folders loses no files.
const (
	foldersOnDisk    = "folders"
	foldersInArchive = ".palisade-folders"
)

// Volume is a mounted volume that no container uses.
type Volume struct {
	First string // where its first folder is on this machine
	Shift int    // of the ids of owners
}

func (v Volume) beside(name string) string { return filepath.Join(filepath.Dir(v.First), name) }

// Pack writes all folders as one archive.
func (v Volume) Pack(to io.Writer) error {
	first, err := os.OpenRoot(v.First)
	if err != nil {
		return err
	}
	defer func() { _ = first.Close() }()
	others, err := os.OpenRoot(v.beside(foldersOnDisk))
	if errors.Is(err, fs.ErrNotExist) {
		return Pack(first, to, v.Shift)
	}
	if err != nil {
		return err
	}
	defer func() { _ = others.Close() }()
	if err := v.checkReservedName(); err != nil {
		return err
	}
	return pack(first, others, to, v.Shift)
}

// checkReservedName returns an error if files of the first folder would collide with another folder in an archive.
func (v Volume) checkReservedName() error {
	reserved := filepath.Join(v.First, foldersInArchive)
	collides := exists(reserved) && !isFolder(reserved)
	entries, err := os.ReadDir(v.beside(foldersOnDisk))
	for _, e := range entries {
		collides = collides || exists(filepath.Join(reserved, e.Name()))
	}
	if collides {
		return fmt.Errorf("the name %s in the volume's first folder is reserved; rename it", foldersInArchive)
	}
	return err
}

// Unpack fills an empty volume from an archive.
func (v Volume) Unpack(from io.Reader) error {
	root, err := os.OpenRoot(v.First)
	if err != nil {
		return err
	}
	return errors.Join(Unpack(from, root, v.Shift), root.Close())
}

// Seed fills the empty first folder with what an unpacked image has at path, as Docker does.
func (v Volume) Seed(image, path string) error {
	top, err := os.OpenRoot(image)
	if err != nil {
		return err
	}
	defer func() { _ = top.Close() }()
	resolved, err := filetree.ResolveIn(top, path)
	if err != nil {
		return err
	}
	if info, err := top.Stat("." + resolved); err == nil && !info.IsDir() {
		return fmt.Errorf("a volume needs a folder, but %s is a file in the image. To give the app a file, use --file PATH=LOCAL", path)
	}
	root, err := top.OpenRoot("." + resolved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(Pipe(func(w io.Writer) error { return Pack(root, w, v.Shift) }, v.Unpack), root.Close())
}

// Folders returns where the folders with these paths in the container are on this machine. The first path is that of the first folder.
func (v Volume) Folders(image string, paths []string) (_ map[string]string, err error) {
	folders := map[string]string{paths[0]: v.First}
	for _, path := range paths[1:] {
		if folders[path], err = v.Folder(image, path); err != nil {
			return nil, fmt.Errorf("add %s to the volume: %w", path, err)
		}
	}
	return folders, v.adoptListing()
}

// Empty reports whether no folder has anything in it. Unlike the other methods, it may be called while a container uses the volume.
func (v Volume) Empty() bool {
	others, err := os.ReadDir(v.beside(foldersOnDisk))
	empty := isEmpty(v.First) && (err == nil || errors.Is(err, fs.ErrNotExist))
	for _, e := range others {
		empty = empty && (!e.IsDir() || isEmpty(filepath.Join(v.beside(foldersOnDisk), e.Name())))
	}
	return empty
}

func isEmpty(folder string) bool {
	f, err := os.Open(folder)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

// Folder returns where a further folder of the volume, with this path in the container, is on this machine. A new folder begins with what
// the last archive had for it, or else with the files of the image.
func (v Volume) Folder(image, path string) (string, error) {
	name := url.PathEscape(strings.TrimPrefix(path, "/"))
	folder, unpacked := filepath.Join(v.beside(foldersOnDisk), name), filepath.Join(v.First, foldersInArchive)
	if isFolder(folder) {
		return folder, nil
	}
	if err := os.MkdirAll(filepath.Dir(folder), 0o711); err != nil {
		return "", err
	}
	// The result is mounted into the container, so it must never be reached through a symbolic link.
	if loaded := filepath.Join(unpacked, name); isFolder(unpacked) && isFolder(loaded) {
		err := os.Rename(loaded, folder)
		_ = os.Remove(unpacked) // only succeeds after the last folder
		return folder, err
	}
	draft := v.beside("new-folder")
	defer func() { _ = os.RemoveAll(draft) }() // unless it was renamed
	if err := errors.Join(os.RemoveAll(draft), os.Mkdir(draft, 0), os.Chown(draft, v.Shift, v.Shift), os.Chmod(draft, 0o777)); err != nil {
		return "", err
	}
	dir, err := os.Open(draft)
	if err != nil {
		return "", err
	}
	if err := errors.Join(Volume{First: draft, Shift: v.Shift}.Seed(image, path), unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
		return "", err
	}
	return folder, os.Rename(draft, folder)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// isFolder reports whether path is a folder, and not a symbolic link to one.
func isFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// Pipe runs both functions, the second one on what the first one writes. It fails if either does.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan error)
	go func() {
		err := write(w)
		w.CloseWithError(err)
		written <- err
	}()
	err := read(r)
	_ = r.Close()
	return cmp.Or(err, <-written)
}
