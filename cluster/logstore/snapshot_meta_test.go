package logstore

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

// twoSnapshots returns a store, and the directories of its snapshots at the indexes 20 and 10.
func twoSnapshots(t *testing.T) (s *Store, newer, older string) {
	t.Helper()
	s = reopen(t, nil, filepath.Join(t.TempDir(), "raft"))
	must(t, takeSnapshot(s, 10, 1), takeSnapshot(s, 20, 1))
	ids, err := snapshotIDs(s.Where())
	must(t, err)
	return s, filepath.Join(s.Where(), snapshotsDir, ids[0]), filepath.Join(s.Where(), snapshotsDir, ids[1])
}

func editMeta(t *testing.T, snapshot, from, to string) {
	t.Helper()
	path := filepath.Join(snapshot, metaFile)
	text, err := os.ReadFile(path)
	must(t, err, os.WriteFile(path, bytes.Replace(text, []byte(from), []byte(to), 1), 0o600))
}

func TestEveryFlippedBitOfTheMetadataIsFoundOrHarmless(t *testing.T) {
	s, newer, _ := twoSnapshots(t)
	want, err1 := s.Newest()
	text, err2 := os.ReadFile(filepath.Join(newer, metaFile))
	file, err3 := os.OpenFile(filepath.Join(newer, metaFile), os.O_WRONLY, 0)
	must(t, err1, err2, err3)
	defer file.Close()
	for bit := range 8 * len(text) {
		flipped := bytes.Clone(text)
		flipped[bit/8] ^= 1 << (bit % 8)
		_, err := file.WriteAt(flipped, 0)
		must(t, err)
		got, err := readMeta(s.Where(), want.ID)
		if _, damaged := errors.AsType[damagedError](err); damaged {
			continue
		}
		must(t, err)
		if !bytes.Equal(metaChecksum(got), metaChecksum(want)) || got.ID != want.ID || got.Size != want.Size || got.Version != want.Version ||
			!reflect.DeepEqual(got.Configuration, want.Configuration) {
			t.Errorf("accepted: %s", flipped)
		}
	}
}

func TestAWrongIndexIsFoundWithoutTheChecksum(t *testing.T) {
	s, newer, _ := twoSnapshots(t)
	want := describe(t, s)
	must(t, os.Remove(filepath.Join(newer, checksumFile))) // as in a snapshot of 0.6
	s = reopen(t, s, s.Where())
	if got := describe(t, s); got != want {
		t.Fatalf("the store has %s, want %s", got, want)
	}
	editMeta(t, newer, `"Index":20`, `"Index":60`)
	if meta, err := s.Newest(); err == nil {
		t.Errorf("a running node would send %+v", meta)
	}
	s = reopen(t, s, s.Where())
	if aside := ListAside(s.Where()); len(aside) != 1 {
		t.Errorf("set aside: %+v", aside)
	}
}

func TestADamagedOlderSnapshotDoesNoHarm(t *testing.T) {
	for from, to := range map[string]string{`"Index":10`: `"Index":90`, `"ID"`: `"IE"`} { // without an id, raft would delete all snapshots
		s, _, older := twoSnapshots(t)
		want := describe(t, s)
		editMeta(t, older, from, to)
		if got := describe(t, s); got != want {
			t.Errorf("with %s, the store has %s, want %s", to, got, want)
		}
		must(t, takeSnapshot(s, 30, 1))
		if last, err := reopen(t, s, s.Where()).LastIndex(); last != 30 {
			t.Errorf("with %s, the store ends at %d: %v", to, last, err)
		}
	}
}
