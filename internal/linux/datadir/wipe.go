package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/files"
)

// RetiredMark is the file that Wipe leaves in place of the identity. It has the id of the fleet.
const RetiredMark = "retired"

// Wipe deletes the keys, the state and the customers' data of a retired node. The saved kernel rules stay, so that VMs that are still
// there stay blocked. It deletes by name, because the directory may have files of others. After an error the identity stays, so that the
// agent tries again. complete is false if replicated files stay, because the node has not handed them over.
func Wipe(dir, fleet string) (complete bool, err error) {
	keep := hasReplicatedFiles(dir) && !handedOver(dir)
	err = remove(dir, "seal.key", "seal.key.staged", "raft", "raft.aside-*", "raft.fresh", ".forming-*", "formed", "restore.json",
		"tunnel.key")
	if err != nil {
		return false, err
	}
	data := []string{"audit", "evidence", "record", "list-history",
		"apps/logs", "activity.json", "traffic.json", "usual.json", "crash.log", "crashes.json"}
	if !keep {
		data = append(data, replicatedDirs()...)
	}
	if other := foreignDir(dir, append(replicatedDirs(), data...)); other != "" {
		return false, fmt.Errorf("%s also has %s, so other programs may use it; delete what is Palisade's by hand: %v", dir, other, data)
	}
	if err := remove(dir, append(data, handOverMark)...); err != nil {
		return false, err
	}
	_ = os.Remove(filepath.Join(dir, "apps")) // only if it is empty
	if err := files.ReplaceBytes(filepath.Join(dir, RetiredMark), []byte(fleet)); err != nil {
		return false, err
	}
	former, _ := fs.Glob(os.DirFS(dir), formerFleetPrefix+"*") // fails only for an invalid pattern
	err = remove(dir, "identity/fleet.json", "identity")       // without the first, the rest is never read
	return !keep && len(former) == 0, errors.Join(err, files.SyncDir(dir))
}

// foreignDir returns a subdirectory which shows that dir is shared, "" if there is none. Names such as "reports" may then belong to others.
func foreignDir(dir string, data []string) string {
	if info, err := os.Lstat(dir); err == nil && info.IsDir() && filepath.Clean(dir) == "/var/lib/palisade" {
		return ""
	}
	known := append([]string{"apps", "boot", "identity", "lists", "lost+found"}, data...)
	entries, _ := os.ReadDir(dir) // the caller's next write reports a broken directory
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(known, e.Name()) && !strings.HasPrefix(e.Name(), formerFleetPrefix) {
			return e.Name()
		}
	}
	return ""
}

// remove deletes what matches the patterns, and the temporary files of interrupted writes to them.
func remove(dir string, patterns ...string) (failed error) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for an invalid pattern
		temporary, _ := fs.Glob(os.DirFS(dir), "."+pattern+".*")
		for _, name := range append(names, temporary...) {
			path := filepath.Join(dir, name)
			if target, err := os.Readlink(path); err == nil {
				failed = errors.Join(failed, fmt.Errorf("%s is a symbolic link: delete it and %s by hand", path, target))
			} else {
				failed = errors.Join(failed, os.RemoveAll(path))
			}
		}
	}
	return failed
}
