package logstore

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

func TestLeadersThatAreCutOffDoNotFillTheDisk(t *testing.T) {
	const cuts = 5
	dir, quiet := t.TempDir(), slog.New(slog.DiscardHandler)
	log, err := openFiles(dir, Options{Logger: quiet})
	for i := uint64(1); i <= cuts && err == nil; i++ {
		err = errors.Join(log.StoreLogs([]*raft.Log{entry(i), entry(i + 1)}), log.DeleteRange(i+1, i+1))
	}
	if err != nil || log.Close() != nil {
		t.Fatal("the log can't be written:", err)
	}
	var used int64
	paths, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
	for _, path := range paths {
		var info unix.Stat_t
		if err := unix.Stat(path, &info); err != nil {
			t.Fatal(err)
		}
		used += info.Blocks * 512
	}
	if used == 0 || used > 2*segmentBytes {
		t.Errorf("%d entries take %d MiB", cuts, used>>20)
	}
	if log, err = openFiles(dir, Options{Logger: quiet}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	for i := uint64(1); i <= cuts; i++ {
		var got raft.Log
		if err := log.GetLog(i, &got); err != nil || !bytes.Equal(got.Data, entry(i).Data) {
			t.Errorf("entry %d is %q: %v", i, got.Data, err)
		}
	}
}
