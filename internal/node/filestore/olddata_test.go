package filestore

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWritesOfAnEarlierReleaseAreKept(t *testing.T) {
	f := newFleet(t, 3)
	n := f.nodes[0]
	f.putDay("1")
	f.rounds()
	f.must(overwrite(f.dayPath(n), billed, time.Minute))
	f.must(os.Remove(filepath.Join(n.dataDir, "bills", strictMarker)))
	f.start(n)
	f.rounds()
	f.want("after the upgrade", "n0", "day", billed)
	f.must(overwrite(f.dayPath(n), flipped, time.Minute))
	f.start(n)
	f.wantRead(n, billed)
	if marker, err := os.Stat(filepath.Join(n.dataDir, "bills", strictMarker)); err != nil || !unfinished(marker) {
		t.Errorf("the marker is missing, or has another form: %v", err)
	}
}
