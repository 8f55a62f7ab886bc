package filestore

import (
	"os"
	"path/filepath"
	"time"
)

// strictMarker says that any difference between a file and its record is damage. Releases before format 10 kept no records, so without
// the marker, scan takes valid JSON with another file time for a new version, and a missing file for a deleted one. Those releases also
// deleted the marker, which looks like an abandoned temporary file.
const strictMarker = ".strict.10"

// markStrict writes strictMarker. The directory must have been scanned. After an error, the next call tries again.
func (d *Dir) markStrict() {
	if d.strict.Load() {
		return
	}
	path := filepath.Join(d.path, strictMarker)
	if d.syncRecords() == nil && os.WriteFile(path, nil, 0o600) == nil {
		d.strict.Store(os.Chtimes(path, time.Time{}, time.Unix(1, 0)) == nil)
	}
}
