package logstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestEntriesBeforeASnapshotAreDeleted: a node that was given a snapshot died before raft had deleted its old entries. The log must take
// the entry after the snapshot.
func TestEntriesBeforeASnapshotAreDeleted(t *testing.T) {
	dir := diskDir(t)
	s := reopen(t, nil, dir)
	store(t, s, 1, 3)
	snapshot(t, s, 40)
	s = reopen(t, s, dir)
	store(t, s, 41, 42)
	s = reopen(t, s, dir)
	wantEntries(t, s, 41, 42)
	if aside := ListAside(dir); len(aside) != 0 {
		t.Errorf("the store was set aside: %+v", aside)
	}
}

// TestALogThatLostItsEndIsSetAside: a changed byte makes the log end there, which looks like an entry that was never synced.
func TestALogThatLostItsEndIsSetAside(t *testing.T) {
	dir := filepath.Join(diskDir(t), "raft")
	s := reopen(t, nil, dir)
	store(t, s, 1, 9)
	if err := s.SetCommitted(8); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path := onlySegment(t, dir)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[strings.Index(string(b), "entry 5")-20] ^= 0xff
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, nil, dir)
	if gated, err := s.Gated(); err != nil || !gated {
		t.Errorf("a node votes although its log lost entries: %v", err)
	}
	if aside := ListAside(dir); len(aside) != 1 || !strings.Contains(aside[0].Why, "and had entry 8") {
		t.Errorf("set aside: %+v", aside)
	}
}

func onlySegment(t *testing.T, dir string) string {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, entriesDir, "*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("files of the log: %v, %v", segments, err)
	}
	return segments[0]
}
