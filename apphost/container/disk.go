package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// disk is what an app can write to: a file system of limited size in a file, laid over the image. The image's own files take no space in
// it.
type disk struct{ dir string }

func (d disk) file() string   { return filepath.Join(d.dir, "disk.img") }
func (d disk) folder() string { return filepath.Join(d.dir, "disk") }
func (d disk) root() string   { return filepath.Join(d.dir, "root") }

func (d disk) mount(ctx context.Context, image string, size int64) error {
	if err := d.unmount(); err != nil { // what a crash has left
		return err
	}
	for _, f := range []string{d.dir, d.folder(), d.root()} {
		if err := os.MkdirAll(f, 0o711); err != nil {
			return err
		}
	}
	if _, err := os.Stat(d.file()); errors.Is(err, os.ErrNotExist) {
		if err := d.format(ctx, size); err != nil {
			return err
		}
	}
	if err := reserve(d.file(), size); err != nil {
		return err
	}
	// Without noinit_itable, the kernel would give a part of the reserved space back.
	if out, err := exec.CommandContext(ctx, "mount", "-o", "loop,nodev,noinit_itable", d.file(), d.folder()).CombinedOutput(); err != nil {
		return fmt.Errorf("mount the app's disk: %s", strings.TrimSpace(string(out)))
	}
	upper, work := filepath.Join(d.folder(), "upper"), filepath.Join(d.folder(), "work")
	for _, f := range []string{upper, work} {
		if err := os.MkdirAll(f, 0o755); err != nil {
			return errors.Join(err, d.unmount())
		}
		if err := os.Chown(f, Shift, Shift); err != nil {
			return errors.Join(err, d.unmount())
		}
	}
	// Colons and commas end a path in these options, so they are escaped.
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", escape(image), escape(upper), escape(work))
	if err := unix.Mount("overlay", d.root(), "overlay", unix.MS_NODEV, options); err != nil {
		return errors.Join(fmt.Errorf("lay the app's disk over its image: %w", err), d.unmount())
	}
	return nil
}

// spareDisk is how many bytes of this machine's disk an app's disk leaves free, for the files of the service.
const spareDisk = 16 << 20

// room returns how many bytes of a sparse file are not allocated yet. It returns an error if the machine's disk has no room for them.
func room(file string, size int64) (missing int64, err error) {
	var info unix.Stat_t
	var machine unix.Statfs_t
	if err := errors.Join(unix.Stat(file, &info), unix.Statfs(file, &machine)); err != nil {
		return 0, fmt.Errorf("the app's disk: %w", err)
	}
	missing = size - info.Blocks*512
	if free := int64(machine.Bavail) * machine.Bsize; missing > 0 && free < missing+spareDisk {
		return missing, fmt.Errorf("the disk of this machine is full: it has %d MiB free, and the app needs %d MiB", free>>20, missing>>20+1)
	}
	return missing, nil
}

// reserve gives a file blocks for its whole size. Otherwise writes to the app's disk would fail once the machine's own disk is full.
func reserve(file string, size int64) error {
	if missing, err := room(file, size); err != nil || missing <= 0 {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, size); err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("reserve the app's disk: %w", err)
	}
	return nil
}

// DiskFault returns an error if the kernel has made the app's disk read-only because writes to it have failed. Reserved blocks do not
// prevent that on every file system.
func (c *Container) DiskFault() error {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, nothing is known
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if len(fields) > 4 && fields[4] == c.disk.folder() && slices.ContainsFunc(strings.Split(fields[len(fields)-1], ","),
			func(option string) bool { return option == "ro" || option == "emergency_ro" }) {
			return errors.New("the app's disk has become read-only: the disk of this machine is full or damaged")
		}
	}
	return nil
}

func escape(path string) string {
	return strings.NewReplacer(`\`, `\\`, ":", `\:`, ",", `\,`).Replace(path)
}

func (d disk) format(ctx context.Context, size int64) error {
	temporary := d.file() + ".new"
	f, err := os.OpenFile(temporary, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return err
	}
	if _, err := room(temporary, size); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "mkfs.ext4", "-q", "-F", "-m", "0", temporary).CombinedOutput(); errors.Is(err,
		exec.ErrNotFound) {
		return errors.New("mkfs.ext4 is missing: install the package e2fsprogs")
	} else if err != nil {
		return fmt.Errorf("make the app's disk: %s", strings.TrimSpace(string(out)))
	}
	return os.Rename(temporary, d.file())
}

// unmount also succeeds if nothing is mounted.
func (d disk) unmount() error {
	d.thaw() // or it would stay frozen, without a path by which to thaw it
	for _, f := range []string{d.staging(), d.root(), d.folder()} {
		if err := unix.Unmount(f, unix.MNT_DETACH); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("unmount %s: %w", f, err)
		}
	}
	return nil
}

func (d disk) statfs() (used, free int64) {
	var s unix.Statfs_t
	if err := unix.Statfs(d.folder(), &s); err != nil {
		return 0, 0
	}
	return int64(s.Blocks-s.Bfree) * s.Bsize, int64(s.Bavail) * s.Bsize
}

func (d disk) full() bool {
	used, free := d.statfs()
	return used > 0 && free < 64<<10
}
