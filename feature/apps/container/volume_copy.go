package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

func (v Volume) snapshot() Volume { return Volume(filepath.Join(string(v), "snapshot")) }

// RoomForSnapshot returns an error unless the machine's disk has room for a second volume of this size.
func (v Volume) RoomForSnapshot() error {
	var machine unix.Statfs_t
	if err := unix.Statfs(string(v), &machine); err != nil {
		return err
	}
	if use, _ := v.Usage(); int64(machine.Bavail)*machine.Bsize < use.Size+spareDisk {
		return errors.New("the disk of its host has no room for a local copy")
	}
	return nil
}

// Snapshot returns a local copy of the volume, which stays until RemoveSnapshot. The caller must hold the lock, but needs none to use
// the copy.
func (v Volume) Snapshot(ctx context.Context) (Volume, error) {
	if err := v.Use(ctx, func(string) error { return nil }); err != nil { // flushes what a crashed process has left mounted
		return "", err
	}
	return v.snapshot(), v.clone(ctx, v.snapshot().disk())
}

// LiveSnapshot is Snapshot for a volume that a container uses, and needs no lock. The app's writes wait meanwhile, but no longer than
// limit, even if this process dies. The copy has all that the app wrote before, like the disk of an app that was killed.
func (v Volume) LiveSnapshot(ctx context.Context, limit time.Duration) (Volume, error) {
	before, err := os.Stat(v.disk().file())
	if err != nil {
		return "", err
	}
	err = v.disk().frozen(ctx, limit, func(ctx context.Context) error { return v.clone(ctx, v.snapshot().disk()) })
	if after, _ := os.Stat(v.disk().file()); !os.SameFile(before, after) {
		return "", errors.New("the volume was enlarged meanwhile")
	}
	return v.snapshot(), err
}

// RemoveSnapshot deletes the snapshot, if there is one, and thaws the volume if a crash has left it frozen.
func (v Volume) RemoveSnapshot() error {
	v.disk().thaw()
	if err := v.snapshot().disk().unmount(); err != nil {
		return err
	}
	return os.RemoveAll(string(v.snapshot()))
}

// Grow enlarges the volume to size bytes, unless it has them. The caller must hold the lock. The old volume stays unless everything
// succeeds. It makes a new file system: a resized one could have more inodes or smaller blocks than the one that a restore makes.
func (v Volume) Grow(ctx context.Context, size int64) error {
	if use, _ := v.Usage(); !v.Exists() || use.Size >= size {
		return nil
	}
	return v.Replace(ctx, size, func(to string) error {
		return v.Use(ctx, func(from string) error {
			// Unlike an archive, cp keeps extended attributes and special files.
			cp, output := exec.CommandContext(ctx, "cp", "-a", filepath.Dir(from)+"/.", filepath.Dir(to)), &tail{}
			cp.Stderr = output
			if err := cp.Run(); err != nil {
				return fmt.Errorf("copy its files: %w: %s", err, strings.TrimSpace(string(output.last)))
			}
			return nil
		})
	})
}

// clone copies the file system of the volume.
func (v Volume) clone(ctx context.Context, to disk) error {
	if err := errors.Join(to.unmount(), os.RemoveAll(to.dir), os.MkdirAll(to.dir, 0o711)); err != nil {
		return err
	}
	in, err := os.Open(v.disk().file())
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to.file(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if unix.IoctlFileClone(int(out.Fd()), int(in.Fd())) == nil { // XFS and Btrfs share the blocks
		return out.Close()
	}
	return errors.Join(copySparse(ctx, out, in), out.Close())
}

// copySparse copies only the parts of a file that were ever written.
func copySparse(ctx context.Context, out, in *os.File) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	// Reserved blocks count as data once they are in the page cache, so reading ahead would make the whole file count.
	_ = unix.Fadvise(int(in.Fd()), 0, 0, unix.FADV_RANDOM)
	const chunk = 4 << 20
	buffer := make([]byte, chunk)
	for end := int64(0); ctx.Err() == nil; {
		start, err := in.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return out.Truncate(info.Size())
		}
		if err != nil {
			return err
		}
		if end, err = in.Seek(start, unix.SEEK_HOLE); err != nil {
			return err
		}
		for ; start < end && ctx.Err() == nil; start += chunk {
			from := io.NewSectionReader(in, start, min(end-start, chunk))
			if _, err := io.CopyBuffer(io.NewOffsetWriter(out, start), from, buffer); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
