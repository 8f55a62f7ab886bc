package uninstall

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/palisade/palisade/internal/linux/datadir"
)

// packageDataDir is the directory that the package creates, and deletes when it is purged.
const packageDataDir = "/var/lib/palisade"

// deleteData empties dir only if it is the package's directory, and not a link. Any other may have files of others.
func deleteData(dir string) Step {
	if info, err := os.Lstat(packageDataDir); err == nil && info.IsDir() && filepath.Clean(dir) == packageDataDir {
		return Step{Text: "delete all in " + dir + ", with the node's identity and its audit", Do: func() error {
			err := inDirectory(dir, func(root *os.Root) error { return deleteMatches(root, "*") })
			_ = os.Remove(dir) // it may be a mount point
			return err
		}}
	}
	text := "delete the node's identity, state and saved blocks in " + dir + "; other files there stay, unless retiring the node deletes them"
	return Step{Text: text, Do: func() error {
		if !exists(filepath.Join(dir, "identity", "fleet.json")) && !exists(filepath.Join(dir, datadir.RetiredMark)) {
			return nil
		}
		return inDirectory(dir, deleteNodeFiles)
	}}
}

// inDirectory keeps do inside dir, in which the agent's user can create links.
func inDirectory(dir string, do func(*os.Root) error) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	return errors.Join(do(root), root.Close())
}

// deleteNodeFiles deletes the secrets and the state, and the marks that would make a later node in this directory passive.
func deleteNodeFiles(root *os.Root) error {
	entries, _ := fs.ReadDir(root.FS(), "boot") // missing if the agent never ran; other programs use this name too
	for _, e := range entries {
		if name := "boot/" + e.Name(); e.Type().IsRegular() && isSavedRuleset(root, name) {
			if err := root.Remove(name); err != nil {
				return err
			}
		}
	}
	return deleteMatches(root, "boot/times-blocks.json", "boot/times-lists.json", "raft", "raft.aside-*", "raft.fresh", ".forming-*",
		"bypass", "bypass.ended", "watch-only", "formed", "restore.json", "seal.key", "seal.key.staged", "crash.log", "crashes.json",
		"identity", datadir.RetiredMark) // last, so that the step can be repeated
}

func isSavedRuleset(root *os.Root, name string) bool {
	f, err := root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 24))
	return err == nil && bytes.Contains(head, []byte("palisade boot "))
}

func deleteMatches(root *os.Root, patterns ...string) error {
	for _, pattern := range patterns {
		names, _ := fs.Glob(root.FS(), pattern) // fails only for an invalid pattern
		for _, name := range names {
			if err := root.RemoveAll(name); err != nil {
				return err
			}
		}
	}
	return nil
}
