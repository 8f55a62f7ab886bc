package logstore

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// reopen closes a store, if there is one, and opens it again.
func reopen(t *testing.T, s *Store, dir string) *Store {
	t.Helper()
	if s != nil {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Open(options(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func entry(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: 1, Data: fmt.Appendf(nil, "entry %d", i), AppendedAt: time.Unix(1_800_000_000, 0).UTC()}
}

func store(t *testing.T, s *Store, first, last uint64) {
	t.Helper()
	for i := first; i <= last; i++ {
		if err := s.Logs.StoreLog(entry(i)); err != nil {
			t.Fatal(err)
		}
	}
}

// snapshot writes an empty snapshot up to an index.
func snapshot(t *testing.T, s *Store, index uint64) {
	t.Helper()
	_, encoder := raft.NewInmemTransport("")
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, encoder)
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func wantEntries(t *testing.T, s *Store, first, last uint64) {
	t.Helper()
	begins, err1 := s.Logs.FirstIndex()
	ends, err2 := s.Logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil || begins != first || ends != last {
		t.Fatalf("the log has entries %d to %d, want %d to %d: %v", begins, ends, first, last, err)
	}
	for i := first; i <= last; i++ {
		var got raft.Log
		if err := s.Logs.GetLog(i, &got); err != nil || string(got.Data) != string(entry(i).Data) || !got.AppendedAt.Equal(entry(i).AppendedAt) {
			t.Fatalf("entry %d is %+v: %v", i, got, err)
		}
	}
}

// TestATruncatedLogOpens: a follower deletes entries that a leader did not commit, and is restarted.
func TestATruncatedLogOpens(t *testing.T) {
	dir := diskDir(t)
	s := reopen(t, nil, dir)
	store(t, s, 1, 10)
	if err := s.Logs.DeleteRange(8, 10); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s, dir)
	wantEntries(t, s, 1, 7)
	store(t, s, 8, 12)
	wantEntries(t, reopen(t, s, dir), 1, 12)
	if aside := ListAside(dir); len(aside) != 0 {
		t.Errorf("the store was set aside: %+v", aside)
	}
}
