package host

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestTheStatusShowsTheDiskAPauseAndADeparture(t *testing.T) {
	d := joinedService(t).dir
	for name, mib := range map[string]int{"places/p/box/disk.img": 1, "places/p/volume/disk.img": 2, "images/i/root/sh": 4} {
		content := make([]byte, mib<<20)
		_, _ = rand.Read(content) // some file systems compress
		if err := errors.Join(os.MkdirAll(filepath.Dir(d.file(name)), 0o700), os.WriteFile(d.file(name), content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Link(d.file("images/i/root/sh"), d.file("images/i/root/ls")), d.save(statusFile, Status{Fleet: "no route"}),
		d.save(ownerSettingsFile, ownerSettings{Paused: true}), d.save("assignments.json", hostapi.Assignments{Leaving: true})); err != nil {
		t.Fatal(err)
	}
	s, err := d.status(t.Context())
	if u := s.Disk; err != nil || u.Apps>>20 != 1 || u.Volumes>>20 != 2 || u.Images>>20 != 4 || u.Places["p"]>>20 != 3 {
		t.Errorf("the disk is used by %+v: %v", u, err)
	}
	if notes := s.notes(); !strings.Contains(notes, "is paused") || !strings.Contains(notes, "is leaving") || s.Limits.Offer.CPU != 1 {
		t.Errorf("the notes are %q, and the limits %+v", notes, s.Limits)
	}
}

func TestLeaveSaysEachNewReasonOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, said := time.Now(), ""
		noteDeparture(ctx, func(context.Context) (hostapi.Departure, error) {
			return hostapi.Departure{WaitsFor: []string{fmt.Sprint("step ", int(time.Since(began)/(40*time.Second)))}}, nil
		}, func(format string, args ...any) { said += fmt.Sprintf(format, args...) })
		if !strings.HasPrefix(said, "Waiting: step 0.\nYou can") || !strings.HasSuffix(said, "\nWaiting: step 1.\n") ||
			strings.Count(said, "\n") != 3 {
			t.Errorf("it says %q", said)
		}
	})
}

func TestTheStatusKeepsTheLimitsOutOfItsPipedOutput(t *testing.T) {
	d, out := joinedService(t).dir, &recorder{}
	if err := d.save(statusFile, Status{Fleet: "no route"}); err != nil {
		t.Fatal(err)
	}
	err := (&statusCmd{folder{State: string(d)}}).Run(t.Context(), out)
	if err != nil || len(out.tables) != 1 || !strings.Contains(out.notes, "disk: volumes") {
		t.Errorf("it prints the tables %q and the notes %q: %v", out.tables, out.notes, err)
	}
}

func TestTheStatusNamesTheVolumesThatAreBeingSent(t *testing.T) {
	d := joinedService(t).dir
	want := hostapi.Assignments{Backs: []hostapi.Back{
		{App: "web"},
		{App: "idle", Volume: &hostapi.Volume{}},
		{App: "db", Volume: &hostapi.Volume{Save: "j1"}},
		{App: "wiki", Volume: &hostapi.Volume{Hold: true}, Folders: &hostapi.VolumeFolders{Volume: hostapi.Volume{Save: "j2"}}},
	}}
	if err := errors.Join(d.save(statusFile, Status{Fleet: "no route"}), d.save("assignments.json", want)); err != nil {
		t.Fatal(err)
	}
	if s, err := d.status(t.Context()); err != nil || !strings.Contains(s.notes(), "does not stop: db, wiki\n") {
		t.Errorf("the notes are %q: %v", s.notes(), err)
	}
}
