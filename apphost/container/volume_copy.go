package container

import (
	"context"
	"errors"
	"fmt"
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
		return errors.New("the disk of its app host has no room for a local copy")
	}
	return nil
}

// Snapshot returns a read-only local copy of the volume, which stays until RemoveSnapshot. The caller must hold the lock, but needs none
// to use the copy.
func (v Volume) Snapshot(ctx context.Context) (Volume, error) {
	return v.snapshot(), v.Use(ctx, func(string) error {
		// An unmount is not enough: the journal keeps its changes while any process still has a file of the volume open.
		if err := v.disk().freeze(); err != nil {
			return err
		}
		return v.clone(ctx, v.snapshot().disk())
	})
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

// Thaw lets the app write again at once. A LiveSnapshot that is in progress then fails.
func (v Volume) Thaw() {
	if v != "" {
		v.disk().thaw()
	}
}

// RemoveSnapshot deletes the snapshot, if there is one, and thaws the volume if a crash has left it frozen.
func (v Volume) RemoveSnapshot() error {
	v.Thaw()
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

// CheckCopyTool returns an error if this machine lacks the program that makes snapshots.
func CheckCopyTool() error {
	if _, err := exec.LookPath("e2image"); err != nil {
		return errors.New("the app host needs the program e2image: install the package e2fsprogs")
	}
	return nil
}

// clone copies the file system of the volume, which must be frozen: e2image does not see changes that are only in the journal.
func (v Volume) clone(ctx context.Context, to disk) error {
	if err := errors.Join(to.unmount(), os.RemoveAll(to.dir), os.MkdirAll(to.dir, 0o711)); err != nil {
		return err
	}
	from := v.disk().file()
	if reflink(from, to.file()) != nil {
		if err := copyUsedBlocks(ctx, from, to.file()); err != nil {
			return err
		}
	}
	// e2image leaves out the blocks of files that are deleted but still open. In a writable mount, the kernel would try to free them, and
	// report a damaged file system.
	return os.Chmod(to.file(), readOnlyDisk)
}

// reflink makes a copy that shares the blocks of the original. Only some file systems can do that, such as XFS and Btrfs.
func reflink(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlFileClone(int(out.Fd()), int(in.Fd())), out.Close())
}

// copyUsedBlocks copies an ext4 file system into a sparse file.
func copyUsedBlocks(ctx context.Context, from, to string) error {
	if err := os.RemoveAll(to); err != nil { // e2image skips blocks of zeros only in a file that it has created
		return err
	}
	e2image, output := exec.CommandContext(ctx, "e2image", "-raf", from, to), &tail{}
	e2image.Stderr = output
	err := e2image.Run()
	// If e2image can't read a block, it prints an error, writes other data in its place, and still exits with 0.
	if _, reason, failed := strings.Cut(string(output.last), "e2image: "); failed {
		reason, _, _ = strings.Cut(reason, "\n")
		return fmt.Errorf("copy the volume with e2image: %s", reason)
	}
	if err != nil {
		return fmt.Errorf("copy the volume with e2image: %w", err)
	}
	return nil
}
