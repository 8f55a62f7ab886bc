package container

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/filetree"
)

// staging is where Options.Files are while the runtime creates the container.
func (d disk) staging() string { return filepath.Join(d.dir, "files") }

// stageFiles writes Options.Files to a ramfs, which the kernel never writes to a disk or to swap. It returns the mounts for the container.
// Once the container has them, the caller unmounts the ramfs, so that the files vanish with the container.
func (c *Container) stageFiles() (mounts []specs.Mount, _ error) {
	if len(c.o.Files) == 0 {
		return nil, nil
	}
	dir := c.disk.staging()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := unix.Mount("ramfs", dir, "ramfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=700"); err != nil {
		return nil, fmt.Errorf("mount a ramfs for the app's files: %w", err)
	}
	if err := os.Chown(dir, Shift, Shift); err != nil {
		return nil, err
	}
	for i, path := range slices.Sorted(maps.Keys(c.o.Files)) {
		if c.isFolder(path) {
			return nil, fmt.Errorf("the app can't be started: %s is a folder, so --file can't put a file there", path)
		}
		// All users of the container may read the file, because many images start as root and then change to another user.
		file := filepath.Join(dir, strconv.Itoa(i))
		if err := errors.Join(os.WriteFile(file, c.o.Files[path], 0o400), os.Chown(file, Shift, Shift), os.Chmod(file, 0o444)); err != nil {
			return nil, err
		}
		options := []string{"bind", "ro", "nosuid", "nodev"}
		mounts = append(mounts, specs.Mount{Destination: path, Type: "bind", Source: file, Options: options})
	}
	return mounts, nil
}

func (c *Container) isFolder(path string) bool {
	root, name, err := c.openRootOf(c.resolve(path))
	if err != nil {
		return false
	}
	defer func() { _ = root.Close() }()
	info, err := root.Stat(name)
	return err == nil && info.IsDir()
}

// removeMountPoint deletes the empty file that the runtime has created to mount one of Options.Files on. It would otherwise stay in the
// volume or on the app's disk, where a later version without that file would read it.
func (c *Container) removeMountPoint(path string) {
	path = c.resolve(path)
	image, err := os.OpenRoot(c.o.Image)
	if err != nil {
		return
	}
	defer func() { _ = image.Close() }()
	if _, err := image.Lstat("." + path); err == nil {
		return
	}
	root, name, err := c.openRootOf(path)
	if err != nil {
		return
	}
	defer func() { _ = root.Close() }()
	if info, err := root.Lstat(name); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		_ = root.Remove(name) // the next container tries again
	}
}

// resolve follows the links in a path of the container, on its disk and in its volume. It leaves a loop for the runtime to report.
func (c *Container) resolve(path string) string {
	resolved, err := filetree.Resolve(path, func(path string) (string, bool) {
		root, name, err := c.openRootOf(path)
		if err != nil {
			return "", false
		}
		defer func() { _ = root.Close() }()
		target, err := root.Readlink(name)
		return target, err == nil
	})
	if err != nil {
		return path
	}
	return resolved
}

// openRootOf opens the folder of this machine that holds a path of the container. name is the path relative to that folder.
func (c *Container) openRootOf(path string) (root *os.Root, name string, err error) {
	inside := filetree.Innermost(slices.Collect(maps.Keys(c.o.Folders)), path)
	root, err = os.OpenRoot(cmp.Or(c.o.Folders[inside], c.disk.root()))
	return root, "." + strings.TrimPrefix(path, inside), err
}

// resolveFolders returns Options.Folders by the paths to which the links of the image lead.
func resolveFolders(o Options) (map[string]string, error) {
	image, err := os.OpenRoot(o.Image)
	if err != nil {
		return nil, err
	}
	defer func() { _ = image.Close() }()
	folders := map[string]string{}
	for _, path := range slices.Sorted(maps.Keys(o.Folders)) { // if two lead to one folder, always the same one wins
		resolved, err := filetree.ResolveIn(image, path)
		if err != nil {
			return nil, err
		}
		folders[resolved] = cmp.Or(folders[resolved], o.Folders[path])
	}
	return folders, nil
}
