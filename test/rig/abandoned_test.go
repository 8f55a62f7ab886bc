package rig

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAbandonedDirectoriesAreRemoved(t *testing.T) {
	parent := t.TempDir()
	living, err := newDir(parent)
	if err != nil {
		t.Fatal(err)
	}
	abandoned, foreign := filepath.Join(parent, dirPrefix+"1"), filepath.Join(parent, "palisade-demo")
	for _, dir := range []string{abandoned, foreign} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := newDir(parent); err != nil {
		t.Fatal(err)
	}
	for dir, wanted := range map[string]bool{living: true, foreign: true, abandoned: false} {
		if _, err := os.Stat(dir); (err == nil) != wanted {
			t.Errorf("%s: %v, want it to exist: %v", dir, err, wanted)
		}
	}
}
