package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// withMountedVolume calls f with a new volume, and a function that returns once a write to that volume has succeeded.
func withMountedVolume(t *testing.T, f func(v Volume, write func())) {
	t.Helper()
	testenv.NeedRoot(t)
	v := Volume(t.TempDir())
	t.Cleanup(func() { _ = v.Unmount() })
	if err := errors.Join(v.Replace(t.Context(), 16<<20, func(string) error { return nil }), v.Use(t.Context(), func(folder string) error {
		f(v, func() {
			written := make(chan error, 1)
			go func() { written <- os.WriteFile(folder+"/rows", []byte("rows"), 0o600) }()
			if err := wait.Receive(t, "the volume takes a write", written); err != nil {
				t.Error(err)
			}
		})
		return nil
	})); err != nil {
		t.Fatal(err)
	}
	if _, err := v.disk().openMount(); err == nil {
		t.Error("after the unmount, the machine's own file system passes for the volume")
	}
}

func TestAFrozenVolumeThawsInTime(t *testing.T) {
	withMountedVolume(t, func(v Volume, write func()) {
		if v.disk().frozen(t.Context(), 200*time.Millisecond, func(context.Context) error { write(); return nil }) == nil {
			t.Error("a copy counts as good although the app has written meanwhile")
		}
		snapshot, err := v.LiveSnapshot(t.Context(), wait.Patience)
		if err != nil {
			t.Fatal(err)
		}
		if err := snapshot.Use(t.Context(), func(folder string) error { _, err := os.Stat(folder + "/rows"); return err }); err != nil {
			t.Error("the next copy lacks that write:", err)
		}
	})
}

func TestAFrozenVolumeThawsWhenItsServiceIsKilled(t *testing.T) {
	const variable = "PALISADE_TEST_FREEZE"
	if v := Volume(os.Getenv(variable)); v != "" {
		t.Fatal(v.disk().frozen(t.Context(), time.Hour, func(context.Context) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }))
	}
	withMountedVolume(t, func(v Volume, write func()) {
		service := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
		service.Env = append(os.Environ(), variable+"="+string(v))
		if out, err := service.CombinedOutput(); !strings.Contains(fmt.Sprint(err), "killed") {
			t.Errorf("the service has not frozen the volume: %v: %s", err, out)
		}
		write()
	})
}
