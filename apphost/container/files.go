package container

import (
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
	root, name, err := c.openRootOf(path)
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
	if _, err := os.Lstat(filepath.Join(c.o.Image, path)); err == nil {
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

// openRootOf opens the folder of this machine that holds a path of the container. name is the path relative to that folder.
func (c *Container) openRootOf(path string) (root *os.Root, name string, err error) {
	dir, name := c.disk.root(), "."+path
	for inside, folder := range c.o.Folders {
		if rest, ok := strings.CutPrefix(path, inside+"/"); ok {
			dir, name = folder, rest
		}
	}
	root, err = os.OpenRoot(dir)
	return root, name, err
}
