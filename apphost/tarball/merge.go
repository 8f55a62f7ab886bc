package tarball

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/filetree"
)

const (
	// listingName is the file with the image's files that Merge has last copied. It lies among the further folders, so that it is in every
	// archive, and always describes the data beside it. No escaped path has this name.
	listingName = "%image-files"
	draftName   = ".palisade-new"
	blockBytes  = 4096
)

// Merge copies those files of an unpacked image into the volume that have changed since the last call, and deletes nothing. folders is the
// result of Folders. For a folder that was never merged, seed says which files it began with; if seed lacks it, these are the image's.
func (v Volume) Merge(image string, folders map[string]string, seed filetree.Listing) error {
	top, err := os.OpenRoot(image)
	if err != nil {
		return err
	}
	defer func() { _ = top.Close() }()
	wanted, err := filetree.List(top, slices.Sorted(maps.Keys(folders)))
	if err != nil {
		return err
	}
	recorded, err := v.readListing()
	if err != nil {
		return err
	}
	present := maps.Clone(wanted)
	maps.Copy(present, seed)
	maps.Copy(present, recorded)
	var merges []*merge
	for folder, files := range wanted {
		if changed := files.Changed(present[folder]); len(changed) > 0 {
			m := &merge{image: top, folder: folder, to: folders[folder], names: changed, shift: v.Shift}
			if m.from, err = filetree.ResolveIn(top, folder); err != nil {
				return err
			}
			merges = append(merges, m)
		}
	}
	listing := wanted.Encode()
	if len(merges) == 0 {
		if !bytes.Equal(listing, recorded.Encode()) {
			_ = v.writeListing(listing) // a full volume must not keep the app from starting; the next start tries again
		}
		return nil
	}
	// If the copy breaks off, the next one must repeat it with whichever image it has, as after a rollback.
	for _, m := range merges {
		present[m.folder] = maps.Clone(present[m.folder])
		for _, name := range m.names {
			present[m.folder][name] = filetree.Unknown
		}
	}
	pending := present.Encode()
	if err := v.checkRoom(merges, int64(len(pending)+len(listing))); err != nil {
		return err
	}
	err = v.writeListing(pending)
	for i := 0; err == nil && i < len(merges); i++ {
		err = merges[i].run()
	}
	if err != nil {
		return err
	}
	return v.writeListing(listing)
}

// checkRoom fails before anything is copied, because a rollback could not replace files in a full volume.
func (v Volume) checkRoom(merges []*merge, need int64) error {
	var largest, inodes int64
	for _, m := range merges {
		root, err := os.OpenRoot(m.to)
		if err != nil {
			return err
		}
		for _, name := range m.names {
			size, replaced := spaceIn(m.image, "."+m.from+"/"+name), spaceIn(root, name)
			need, largest = need+max(size-replaced, 0), max(largest, size, replaced)
			if replaced == 0 {
				inodes++
			}
		}
		_ = root.Close()
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(v.First, &disk); err != nil {
		return err
	}
	const spareInodes = 4 // for the listing and the drafts
	if need+largest > int64(disk.Bavail)*disk.Bsize || disk.Files > 0 && inodes+spareInodes > int64(disk.Ffree) {
		return errors.New("it has no room for them; enlarge it with --volume-size")
	}
	return nil
}

// spaceIn returns how many bytes a file takes at most, 0 if it is missing.
func spaceIn(root *os.Root, name string) int64 {
	info, err := root.Lstat(name)
	if err != nil {
		return 0
	}
	return (info.Size()/blockBytes + 1) * blockBytes
}

func (v Volume) listingFile() string { return filepath.Join(v.beside(foldersOnDisk), listingName) }

// adoptListing moves the listing of an archive out of the first folder, where the app would see it.
func (v Volume) adoptListing() error {
	unpacked := filepath.Join(v.First, foldersInArchive)
	loaded := filepath.Join(unpacked, listingName)
	if info, err := os.Lstat(loaded); err == nil && info.Mode().IsRegular() && isFolder(unpacked) && !exists(v.listingFile()) {
		defer func() { _ = os.Remove(unpacked) }() // only succeeds if it is empty
		return errors.Join(os.MkdirAll(v.beside(foldersOnDisk), 0o711), os.Rename(loaded, v.listingFile()))
	}
	return nil
}

func (v Volume) readListing() (filetree.Listing, error) {
	f, err := os.Open(v.listingFile())
	if errors.Is(err, fs.ErrNotExist) {
		return filetree.Listing{}, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return filetree.Decode(f)
}

// writeListing replaces the listing, after all earlier writes to the volume have reached the disk.
func (v Volume) writeListing(text []byte) error {
	draft := v.beside("new-listing")
	defer func() { _ = os.Remove(draft) }() // unless it was renamed
	dir, err := os.Open(v.First)
	if err != nil {
		return err
	}
	defer dir.Close()
	err = errors.Join(os.MkdirAll(v.beside(foldersOnDisk), 0o711), os.WriteFile(draft, text, 0o600), unix.Syncfs(int(dir.Fd())))
	if err != nil {
		return err
	}
	return errors.Join(os.Rename(draft, v.listingFile()), unix.Syncfs(int(dir.Fd())))
}

// merge copies files of an image into one folder of a volume.
type merge struct {
	image  *os.Root
	folder string   // in the container
	from   string   // in the image, without links
	to     string   // on this machine
	names  []string // relative to these
	shift  int
}

func (m *merge) run() error {
	root, err := os.OpenRoot(m.to)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	for _, name := range m.names {
		for i := range len(name) + 1 { // first the folders above it, which the app may have deleted
			if i < len(name) && name[i] != '/' {
				continue
			}
			if err := m.copy(root, name[:i]); err != nil {
				return fmt.Errorf("%s/%s: %w", m.folder, name, err)
			}
		}
	}
	return nil
}

// copy copies a file, a link, or a folder without its files. A folder that exists stays as it is.
func (m *merge) copy(root *os.Root, name string) error {
	source := "." + m.from + "/" + name
	info, err := m.image.Lstat(source)
	if err != nil {
		return err
	}
	switch old, err := root.Lstat(name); {
	case err != nil:
	case old.IsDir() && info.IsDir():
		return nil
	case old.IsDir() || info.IsDir(): // one can't replace the other, and the folder may have uploads
		if err := root.Rename(name, name+".replaced-"+strings.ToLower(rand.Text()[:6])); err != nil {
			return err
		}
	}
	target, _ := m.image.Readlink(source) // empty unless it is a link
	h, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	h.Name, h.Uid, h.Gid = path.Join(path.Dir(name), draftName), max(0, h.Uid-m.shift), max(0, h.Gid-m.shift)
	var content *os.File
	if info.Mode().IsRegular() {
		if content, err = m.image.Open(source); err != nil {
			return err
		}
		defer content.Close()
	}
	_ = root.Remove(h.Name) // a crash may have left it
	if err := write(root, h, content, m.shift); err != nil {
		return errors.Join(err, root.Remove(h.Name))
	}
	return root.Rename(h.Name, name)
}
