package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tarball"
)

// Volume is a file system in a file that outlives containers. Its value is the folder with that file.
type Volume string

// ErrVolumeBusy means that a container or a copy uses a volume.
var ErrVolumeBusy = errors.New("its volume is in use")

func (v Volume) disk() disk { return disk{dir: filepath.Join(string(v), "volume")} }

// next is where Replace builds the new file system.
func (v Volume) next() disk { return disk{dir: filepath.Join(string(v), "next-volume")} }

// Exists reports whether Replace has ever succeeded.
func (v Volume) Exists() bool {
	_, err := os.Stat(v.disk().file())
	return err == nil
}

// Lock takes an exclusive lock on the volume, across processes, until the returned file is closed. It does not wait. Callers of Use and
// Replace must hold the lock.
func (v Volume) Lock() (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(string(v), "volume.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		_ = f.Close()
		return nil, ErrVolumeBusy
	}
	return f, nil
}

// Use calls f with the folder that has the app's files. It never makes an empty volume in place of one that is missing.
func (v Volume) Use(ctx context.Context, f func(folder string) error) error {
	if !v.Exists() {
		return errors.New(`its volume is missing on this app host; "palisade app volume restore" or "load" gives it another one`)
	}
	return v.disk().mounted(ctx, f)
}

// Replace makes a new volume, which fill gets as an empty folder. The old one stays unless everything succeeds.
func (v Volume) Replace(ctx context.Context, size int64, fill func(folder string) error) error {
	next := v.next()
	if err := errors.Join(next.unmount(), os.RemoveAll(next.dir), os.MkdirAll(next.dir, 0o711), os.MkdirAll(v.disk().dir, 0o711)); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(next.dir) }() // the next call tries again
	if err := next.format(ctx, size); err != nil {
		return err
	}
	if err := reserve(next.file(), size); err != nil {
		return err
	}
	if err := next.mounted(ctx, func(folder string) error {
		// Unless fill says otherwise, the app can write there, whichever user it is.
		if err := errors.Join(os.Mkdir(folder, 0), os.Chown(folder, Shift, Shift), os.Chmod(folder, 0o777)); err != nil {
			return err
		}
		return fill(folder)
	}); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil { // the load may have been cancelled while its data was synced
		return err
	}
	if err := errors.Join(v.disk().unmount(), os.Rename(next.file(), v.disk().file())); err != nil {
		return err
	}
	return syncPath(v.disk().dir, func(f *os.File) error { return f.Sync() })
}

// Unmount unmounts what a crash has left.
func (v Volume) Unmount() error {
	return errors.Join(v.disk().unmount(), v.next().unmount(), v.snapshot().disk().unmount())
}

// Usage returns how full the volume is. Only the size is known while it is not mounted.
func (v Volume) Usage() (use hostapi.VolumeUse, mounted bool) {
	if info, err := os.Stat(v.disk().file()); err == nil {
		use.Size = info.Size()
	}
	var s unix.Statfs_t
	if unix.Statfs(filepath.Join(v.disk().folder(), "data"), &s) != nil {
		return use, false
	}
	blocks := s.Blocks - s.Bfree
	use.Used = int64(blocks) * s.Bsize
	use.Percent = int(max(100*blocks/max(blocks+s.Bavail, 1), 100*(s.Files-s.Ffree)/max(s.Files, 1)))
	use.Empty = tarball.Volume{First: filepath.Join(v.disk().folder(), "data")}.Empty()
	return use, true
}

// readOnlyDisk is the mode of a volume's file that is mounted read-only.
const readOnlyDisk os.FileMode = 0o400

// mounted calls f while the disk of a volume is mounted, and afterwards writes everything to the machine's disk.
func (d disk) mounted(ctx context.Context, f func(folder string) error) error {
	if err := errors.Join(d.unmount(), os.MkdirAll(d.folder(), 0o711)); err != nil {
		return err
	}
	options := "loop,nodev,nosuid,noinit_itable"
	if info, err := os.Stat(d.file()); err == nil && info.Mode() == readOnlyDisk {
		options += ",ro,noload" // the freeze before the copy has emptied the journal
	}
	mount := exec.CommandContext(ctx, "mount", "-o", options, d.file(), d.folder())
	if out, err := mount.CombinedOutput(); err != nil {
		return fmt.Errorf("mount the app's volume: %s", strings.TrimSpace(string(out)))
	}
	err := f(filepath.Join(d.folder(), "data")) // so that the app does not see lost+found
	return errors.Join(err, syncPath(d.folder(), func(f *os.File) error { return unix.Syncfs(int(f.Fd())) }), d.unmount())
}

func syncPath(path string, sync func(*os.File) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(sync(f), f.Close())
}
