package backup

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/test/fixtures"
)

// TestSlowBackupsOfEveryRelease reads the backup of each release (see test/fixtures/make.sh), and compares its state with that of the
// release.
func TestSlowBackupsOfEveryRelease(t *testing.T) {
	const passphrase = "palisade test fixture"
	for _, file := range fixtures.Glob(t, "fleet.age") {
		dir := filepath.Dir(file)
		t.Run(filepath.Base(dir), func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(dir, "want-backup.json"))
			if errors.Is(err, fs.ErrNotExist) { // up to format 3, the backup has the same state as the data directory
				text, err = os.ReadFile(filepath.Join(dir, "want.json"))
			}
			if err != nil {
				t.Fatal(err)
			}
			var want struct {
				Index uint64 `json:"index"`
				Hash  string `json:"state_hash"`
			}
			if err := json.Unmarshal(text, &want); err != nil {
				t.Fatal(err)
			}
			in, err := os.Open(file)
			if err != nil {
				t.Fatal(err)
			}
			defer in.Close()
			key, err := FromPassphrase([]byte(passphrase))
			if err != nil {
				t.Fatal(err)
			}
			got, err := Read(in, key, io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			view := got.Store.View()
			if view.Index() != want.Index || view.Hash() != want.Hash {
				t.Errorf("the backup has state %s at index %d, the release had %s at %d", view.Hash(), view.Index(), want.Hash, want.Index)
			}
			if view.CountActive() == 0 || view.CountVMs() == 0 || view.CountLists() == 0 || len(got.SealKey) == 0 {
				t.Error("blocks, VMs, lists or the seal key are missing")
			}
		})
	}
}
