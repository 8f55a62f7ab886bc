package host

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
)

// TestOldImagesGoWithoutNewAssignments: the image of an app's last version is deleted although the fleet assigns nothing new.
func TestOldImagesGoWithoutNewAssignments(t *testing.T) {
	d := dir(t.TempDir())
	now := hostapi.Assignments{Revision: "1", Backs: []hostapi.Back{{Image: hostapi.Image{Digest: "sha256:new"}}}}
	s := &Service{dir: d, Log: slog.New(slog.DiscardHandler), images: &images{dir: d}, want: now}
	last := time.Now().Add(-2 * keepImage)
	for _, name := range []string{"old", "new"} {
		folder := d.file("images/" + name)
		if err := os.MkdirAll(folder, folderMode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(folder, last, last); err != nil {
			t.Fatal(err)
		}
	}
	s.take(t.Context(), now)
	if left, err := os.ReadDir(d.file("images")); err != nil || len(left) != 1 || left[0].Name() != "new" {
		t.Errorf("the images are %v, %v", left, err)
	}
}

func TestImagesThatAreKeptCountAsLentDisk(t *testing.T) {
	d := dir(t.TempDir())
	for i, name := range []string{"oldest", "older", "used"} {
		folder, last := d.file("images/"+name), time.Now().Add(time.Duration(i-3)*time.Second)
		err := errors.Join(os.MkdirAll(folder, folderMode), os.WriteFile(folder+"/config.json", []byte(`{"unpacked":60}`), 0o600),
			os.Chtimes(folder, last, last))
		if err != nil {
			t.Fatal(err)
		}
	}
	backs := []hostapi.Back{{Image: hostapi.Image{Digest: "sha256:used", Unpacked: 60}, Limits: hostapi.Limits{Disk: 50}}}
	if err := (&images{dir: d}).clean(backs, 200-lender.Needs(backs).Disk); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(d.file("images")); err != nil || len(left) != 2 || left[0].Name() != "older" {
		t.Errorf("the images are %v, %v", left, err)
	}
	if needs := lender.Needs(backs).Disk; needs != 110 {
		t.Errorf("a disk of 50 bytes and an image of 60 need %d", needs)
	}
}
