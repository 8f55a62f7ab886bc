package container_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestAVolumeThatCannotGrowKeepsItsData(t *testing.T) {
	testenv.NeedRoot(t)
	v, tools := container.Volume(t.TempDir()), t.TempDir()
	fill := func(folder string) error {
		return errors.Join(os.WriteFile(folder+"/rows", []byte("rows"), 0o600), os.Chmod(folder, 0o700))
	}
	failing := []byte("#!/bin/sh\nexit 1\n")
	if err := errors.Join(v.Replace(t.Context(), 16<<20, fill), os.WriteFile(tools+"/cp", failing, 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	const odd = 33_000_001 // not a number of blocks
	for _, want := range []int64{16 << 20, odd} {
		err := v.Grow(t.Context(), odd)
		if use, _ := v.Usage(); use.Size != want || (err == nil) != (want == odd) {
			t.Errorf("the volume has %d bytes, want %d (%v)", use.Size, want, err)
		}
		if err := v.Use(t.Context(), func(folder string) error {
			if info, err := os.Stat(folder); err != nil || info.Mode().Perm() != 0o700 {
				return errors.Join(errors.New("the folder has lost its mode"), err)
			}
			_, err := os.Stat(folder + "/rows")
			return errors.Join(err, os.WriteFile(folder+"/more", make([]byte, want*6/10), 0o600))
		}); err != nil {
			t.Error(err)
		}
		_ = os.Remove(tools + "/cp")
	}
}

func TestACancelledLoadReplacesNothing(t *testing.T) {
	testenv.NeedRoot(t)
	v := container.Volume(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := v.Replace(ctx, 16<<20, func(string) error { cancel(); return nil }); !errors.Is(err, context.Canceled) || v.Exists() {
		t.Errorf("the volume exists: %t (%v)", v.Exists(), err)
	}
}
