package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// These empty files say that the node touches no packet, also at boot and without an agent.
const (
	BypassMark    = "bypass"     // created by root; its modification time is when the bypass began
	WatchOnlyMark = "watch-only" // created by the agent while the fleet is in watch-only mode
)

// Enforces reports whether the directory is certainly that of a fleet's member which is neither bypassed nor in a watch-only fleet.
func Enforces(dir string) bool {
	for _, mark := range []string{BypassMark, WatchOnlyMark, RetiredMark} {
		if _, err := os.Lstat(filepath.Join(dir, mark)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	_, err := os.Lstat(filepath.Join(dir, "identity", "fleet.json"))
	return err == nil
}
