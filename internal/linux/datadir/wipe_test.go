package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestWipeLeavesOnlyRulesAndFilesOfOthers(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"seal.key": {}, ".seal.key.123": {}, "identity/node.key": {}, "raft.aside-1/raft.db": {}, "reports/r1": {}, "boot/blocks": {},
		"notes.txt": {}, "www/index.html": {},
	})
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "audit")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Fatal(err)
	}
	expect := func(fails bool, want ...string) {
		t.Helper()
		err := Wipe(dir)
		if left, _ := fs.Glob(os.DirFS(dir), "*"); !slices.Equal(left, want) || (err != nil) != fails {
			t.Errorf("left are %v with the error %v, want %v", left, err, want)
		}
	}
	expect(true, "audit", "boot", "identity", "notes.txt", "reports", "www") // the directory is shared
	if err := os.RemoveAll(filepath.Join(dir, "www")); err != nil {
		t.Fatal(err)
	}
	expect(true, "audit", "boot", "identity", "notes.txt") // the audit log is still on another disk
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	expect(false, "boot", "notes.txt", RetiredMark)
}
