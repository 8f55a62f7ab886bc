package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// withVolume calls f with the mount point of a new volume in the folder of a place.
func withVolume(t *testing.T, dir string, f func(mount string) error) {
	t.Helper()
	testenv.NeedRoot(t)
	v := container.Volume(dir)
	t.Cleanup(func() { _ = v.Unmount() })
	if err := v.Replace(t.Context(), 16<<20, func(string) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := v.Use(t.Context(), func(folder string) error { return f(strings.TrimSuffix(folder, "/data")) }); err != nil {
		t.Error(err)
	}
}

func TestACopyThatAnUpdateInterruptsDoesNotStopTheNewVersion(t *testing.T) {
	s, tools := &Service{dir: dir(t.TempDir()), Log: slog.New(slog.DiscardHandler)}, t.TempDir()
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	withVolume(t, s.dir.place("p1"), func(mount string) error {
		thawsOnce := "#!/bin/sh\nrm $0; fsfreeze --unfreeze " + mount + "\n"
		if err := os.WriteFile(tools+"/e2image", []byte(thawsOnce+`touch "$3"`), 0o755); err != nil {
			return err
		}
		job := &volumeJob{unit: newUnit("", nil)}
		_, err := s.snapshot(t.Context(), hostapi.Back{ID: "p1", Volume: &hostapi.Volume{Freeze: true}}, job)
		if len(job.unit.woken) > 0 {
			t.Error("the app was stopped for the copy")
		}
		return err
	})
}

func TestTheServiceThawsAVolumeBeforeItStopsTheAppOfAnOldProcess(t *testing.T) {
	dir := t.TempDir()
	withVolume(t, dir, func(mount string) error {
		freeze := func() error { return exec.CommandContext(t.Context(), "fsfreeze", "--freeze", mount).Run() }
		if err := freeze(); err != nil {
			return err
		}
		newUnit(dir, nil).stopApp(t.Context(), &placement.Replica{Back: hostapi.Back{ID: "p1", Volume: &hostapi.Volume{}}})
		return freeze() // a frozen volume can't be frozen again
	})
}

func TestADailyCopyWithoutE2imageFailsBeforeItStopsTheApp(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s, daily := &Service{dir: dir(t.TempDir())}, hostapi.Back{ID: "p1", Volume: &hostapi.Volume{Copy: "j1"}}
	if err := s.saveVolume(t.Context(), daily, &volumeJob{}); !strings.Contains(fmt.Sprint(err), "install the package e2fsprogs") {
		t.Errorf("the copy ends with %v", err)
	}
}

func TestFreezingIsGivenUpUntilCopiesAreClearlyFastEnough(t *testing.T) {
	dir := t.TempDir()
	for i, step := range []struct {
		seconds int
		tooSlow bool
	}{{20, false}, {30, true}, {20, true}, {5, false}, {20, false}, {60, true}} {
		noteCopyTime(dir, time.Duration(step.seconds)*time.Second)
		if got := tooSlowToFreeze(dir); got != step.tooSlow {
			t.Errorf("after copy %d, of %d s: too slow is %t", i, step.seconds, got)
		}
	}
}

func TestALiveOnlyCopyFailsRatherThanStopTheApp(t *testing.T) {
	s := &Service{dir: dir(t.TempDir()), Log: slog.New(slog.DiscardHandler)}
	place := s.dir.place("p1")
	withVolume(t, place, func(string) error {
		lock, err := container.Volume(place).Lock() // as its container does
		if err != nil {
			return err
		}
		defer lock.Close()
		copies := func(when string, want error) {
			job := &volumeJob{unit: newUnit("", nil)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // a stop would wait for the lock
			defer cancel()
			_, err := s.snapshot(ctx, hostapi.Back{ID: "p1", Volume: &hostapi.Volume{Copy: hostapi.LiveJobPrefix + "1"}}, job)
			if !errors.Is(err, want) || len(job.unit.woken) > 0 {
				t.Errorf("%s, the copy ends with %v; the app was stopped: %t", when, err, len(job.unit.woken) > 0)
			}
		}
		noteCopyTime(place, freezeLimit)
		copies("after a slow copy", errNeedsRestart)
		if err := os.Chtimes(place+"/"+slowCopyFile, time.Time{}, time.Now().Add(-2*retryFreezeAfter)); err != nil {
			return err
		}
		copies("two days later", nil)
		if tooSlowToFreeze(place) {
			t.Error("after a frozen copy, the volume still counts as too slow")
		}
		return nil
	})
}
