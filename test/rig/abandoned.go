package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet"
)

// A test process that is killed leaves its fleets behind, and their namespaces have the names that the next run needs. So each process
// locks its directory for as long as it lives, and the next one takes down the fleets in directories that nobody has locked.

const dirPrefix = "palisade-test-"

// newDir makes and locks the directory of this process below parent, after it has removed those of processes that have ended.
func newDir(ctx context.Context, parent string) (string, error) {
	turn, err := lock(filepath.Join(parent, "palisade-tests.lock"), unix.O_CREAT, 0) // no fleet starts before the old ones are gone
	if err != nil {
		return "", err
	}
	defer func() { _ = unix.Close(turn) }()
	others, err := filepath.Glob(filepath.Join(parent, dirPrefix+"*"))
	if err != nil {
		return "", err
	}
	for _, other := range others {
		if err := removeIfAbandoned(ctx, other); err != nil {
			return "", fmt.Errorf("remove %s, which an earlier test has left: %w", other, err)
		}
	}
	dir, err := os.MkdirTemp(parent, dirPrefix)
	if err != nil {
		return "", err
	}
	_, err = lock(dir, 0, 0) // held until the process ends
	return dir, err
}

func removeIfAbandoned(ctx context.Context, dir string) error {
	held, err := lock(dir, 0, unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = unix.Close(held) }()
	states, err := filepath.Glob(filepath.Join(dir, "*", "fleet.json"))
	if err != nil {
		return err
	}
	for _, state := range states {
		if err := fleet.Down(ctx, filepath.Dir(state), nil); err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}

// lock opens a file or a directory and takes an exclusive lock on it. Closing the descriptor releases the lock.
func lock(path string, openFlags, lockFlags int) (int, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC|openFlags, 0o600)
	if err != nil {
		return -1, fmt.Errorf("open %s: %w", path, err)
	}
	if err := unix.Flock(fd, unix.LOCK_EX|lockFlags); err != nil {
		_ = unix.Close(fd)
		return -1, fmt.Errorf("lock %s: %w", path, err)
	}
	return fd, nil
}
