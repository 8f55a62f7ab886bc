package container

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // it never fails
	return b
}

// writeScattered writes a file with so many holes that its extents need a block of their own. It leaves the file open and unsynced.
func writeScattered(t *testing.T, path string) (*os.File, []byte) {
	t.Helper()
	const piece, pieces = 4096, 20
	f, err := os.Create(path)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	content := make([]byte, 2*piece*pieces)
	for at := piece; at < len(content); at += 2 * piece {
		copy(content[at:], randomBytes(piece))
		_, err := f.WriteAt(content[at:at+piece], int64(at))
		must(t, err)
	}
	return f, content
}

// checkSnapshot compares files of a snapshot, and checks that the kernel has found no damage while it was mounted.
func checkSnapshot(t *testing.T, snapshot Volume, files map[string][]byte) {
	t.Helper()
	must(t, snapshot.Use(t.Context(), func(folder string) error {
		for name, want := range files {
			if got, err := os.ReadFile(filepath.Join(folder, name)); !bytes.Equal(got, want) {
				t.Errorf("the snapshot has other content in %s (%v)", name, err)
			}
		}
		return nil
	}))
	header, err := exec.CommandContext(t.Context(), "dumpe2fs", "-h", snapshot.disk().file()).CombinedOutput()
	if err != nil || bytes.Contains(header, []byte("FS Error count")) {
		t.Errorf("the snapshot is damaged (%v):\n%s", err, header)
	}
}

func TestALiveSnapshotHasAllFilesAndNoFreeSpace(t *testing.T) {
	withMountedVolume(t, func(v Volume, _ func()) {
		folder, files := v.disk().folder()+"/data/", map[string][]byte{}
		must(t, os.WriteFile(folder+"deleted", randomBytes(8<<20), 0o600), syncPath(folder+"deleted", (*os.File).Sync))
		temporary, _ := writeScattered(t, folder+"temporary") // databases keep such files open after they have deleted them
		must(t, temporary.Sync(), os.Remove(temporary.Name()), os.Remove(folder+"deleted"))
		for i := range 200 {
			name := fmt.Sprint("row", i)
			files[name] = randomBytes(i * 7)
			must(t, os.WriteFile(folder+name, files[name], 0o600))
		}
		_, files["table"] = writeScattered(t, folder+"table")

		snapshot, err := v.LiveSnapshot(t.Context(), wait.Patience)
		must(t, err)
		checkSnapshot(t, snapshot, files)
		if reflink(v.disk().file(), string(v)+"/probe") == nil {
			return // shared blocks take no space, but count as the file's
		}
		var info unix.Stat_t
		must(t, unix.Stat(snapshot.disk().file(), &info))
		if size := info.Blocks * 512; size > 1<<20 {
			t.Errorf("the snapshot of 300 KiB of files takes %d KiB", size>>10)
		}
	})
}

func TestASnapshotIsWholeWhileAKilledAppStillHasAFileOpen(t *testing.T) {
	withMountedVolume(t, func(v Volume, _ func()) {
		_, table := writeScattered(t, v.disk().folder()+"/data/table")
		snapshot, err := v.Snapshot(t.Context())
		must(t, err)
		checkSnapshot(t, snapshot, map[string][]byte{"table": table})
	})
}

func TestACopyFailsIfE2imageReportsAnError(t *testing.T) {
	tools := t.TempDir()
	t.Setenv("PATH", tools)
	const banner = "#!/bin/sh\necho 'e2image 1.47.0 (5-Feb-2023)' >&2\n"
	for script, want := range map[string]string{
		"exit 0": "<nil>",
		"exit 1": "exit status 1",
		"echo 'e2image: Bad file descriptor error reading block 7' >&2": "error reading block 7",
	} {
		must(t, os.WriteFile(tools+"/e2image", []byte(banner+script), 0o755))
		if err := copyUsedBlocks(t.Context(), tools+"/from", tools+"/to"); !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("after %q, the error is %v", script, err)
		}
	}
}
