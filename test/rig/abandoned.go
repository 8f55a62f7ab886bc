package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A test process that is killed leaves the files of its fleets behind. So each process locks its directory for as long as it lives, and the
// next one removes the directories that nobody has locked.

const dirPrefix = "palisade-test-"

// newDir makes and locks the directory of this process below parent, after it has removed those of processes that have ended.
func newDir(parent string) (string, error) {
	turn, err := lock(filepath.Join(parent, "palisade-tests.lock"), unix.O_CREAT, 0) // a new directory has no lock for a moment
	if err != nil {
		return "", err
	}
	defer func() { _ = unix.Close(turn) }()
	others, err := filepath.Glob(filepath.Join(parent, dirPrefix+"*"))
	if err != nil {
		return "", err
	}
	for _, other := range others {
		if err := removeIfAbandoned(other); err != nil {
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

func removeIfAbandoned(dir string) error {
	held, err := lock(dir, 0, unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = unix.Close(held) }()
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
