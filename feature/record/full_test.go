package record

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowTheDiskOfTheDatabaseIsFull lets a server run out of space on a file system of its own.
func TestSlowTheDiskOfTheDatabaseIsFull(t *testing.T) {
	t.Parallel()
	testenv.NeedRoot(t)
	dir := t.TempDir()
	if err := syscall.Mount("none", dir, "tmpfs", 0, "size=300m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	s := newServer(t, dir)
	f := apitest.New(t)
	f.Form()
	a := run(t, f, s.config(), "n1", t.TempDir(), true)
	s.has("1", "SELECT COUNT(*) > 0 FROM schema_version")

	ballast := filepath.Join(dir, "ballast")
	fill(t, ballast)
	const batches = 20 // more than the free pages of the tables take
	for i := range batches {
		a.traffic(minute.Add(time.Duration(i)*time.Minute), batchRows)
	}
	wait.Succeeds(t, "the agent says that the disk is full", func() error {
		if got := a.state(); got.Error == "" || got.Waiting == 0 {
			return fmt.Errorf("%+v", got)
		}
		return nil
	})
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	for i := range batches { // each has its own wait, because on a busy machine the server needs seconds for one
		wait.Until(t, "another batch is written", func() bool { return a.state().Waiting < (batches-i)*batchRows })
	}
	s.has(fmt.Sprintf("%d|%d", batches*batchRows, batches), "SELECT COUNT(*), COUNT(DISTINCT began) FROM traffic")
	if got := a.state(); got.Lost != 0 {
		t.Errorf("%d rows were lost", got.Lost)
	}
}

// fill writes a file until the file system is full.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 64<<10); err == nil; {
		_, err = f.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
}
