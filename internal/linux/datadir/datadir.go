// Package datadir keeps the data directory usable for the agent after root has written to it.
package datadir

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// HandOver gives all files in the data directory to the directory's owner, the user that runs the agent. Root may have created some.
func HandOver(dataDir string) error {
	info, err := os.Stat(dataDir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	// The owner can change the directory meanwhile. os.Root keeps links from leading to files outside of it.
	root, err := os.OpenRoot(dataDir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = root.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
		if errors.Is(err, fs.ErrNotExist) { // a running agent has removed the file
			return nil
		}
		return err
	})
}
