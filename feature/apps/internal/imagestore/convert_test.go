package imagestore

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
)

// Each of these three-byte entries takes 72 bytes when it is decoded.
func TestALargeManifestTakesNoMemoryInTheAgent(t *testing.T) {
	manifest := "[" + strings.Repeat("{},", 300_000) + "{}]"
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := w.WriteHeader(&tar.Header{Name: "manifest.json", Size: int64(len(manifest))}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write([]byte(manifest)); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, _, err := New(dir, feature.Node{}, 1<<30).Add(t.Context(), &archive, Upload{})
	runtime.ReadMemStats(&after)
	if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; !errors.Is(err, ErrArchive) || allocated > 10 {
		t.Errorf("%d MiB were allocated: %v", allocated, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the refused upload has left %v: %v", left, err)
	}
}
