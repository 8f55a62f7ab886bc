package logstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/files"
)

// A store that can't be relied on is set aside: it is kept under a new name, which ends with asideMark and the time. The new store is
// complete before the old one is renamed, and finishAside completes what a crash interrupts. So no crash leaves an empty store that may
// vote.
const (
	asideMark = ".aside-"
	asideTime = "20060102T150405.000Z"
	asideNote = "set-aside.json" // file in a store that was set aside: an fsm.SetAside as JSON
	freshMark = ".fresh"         // the new store, until it has taken the place of the old one
	keptAside = 3                // number of stores that are kept; the oldest is deleted when another is set aside
)

// SetAside closes the store and opens an empty, gated one in its place. The old store is kept, with why as the recorded reason.
func (s *Store) SetAside(why string) (*Store, error) {
	if err := s.Close(); err != nil {
		return nil, err
	}
	if _, err := setAside(s.opts, why); err != nil {
		return nil, err
	}
	return open(s.opts)
}

func setAside(o Options, why string) (kept string, err error) {
	replacement := o.Dir + freshMark
	if err := os.RemoveAll(replacement); err != nil {
		return "", err
	}
	if err := makeGated(replacement, o.Node, o.Epoch); err != nil {
		return "", err
	}
	return replaceStore(o.Dir, why)
}

// replaceStore puts the store in dir+freshMark in the place of the one in dir, and returns where that one is kept.
func replaceStore(dir, why string) (kept string, err error) {
	at := time.Now().UTC()
	note, err := json.Marshal(fsm.SetAside{At: at, Why: why})
	if err != nil {
		return "", err
	}
	if err := files.ReplaceBytes(filepath.Join(dir, asideNote), note); err != nil {
		return "", err
	}
	kept = dir + asideMark + at.Format(asideTime)
	if err := os.Rename(dir, kept); err != nil {
		return "", err
	}
	if err := errors.Join(files.SyncDir(filepath.Dir(dir)), finishAside(dir)); err != nil {
		return "", err
	}
	return kept, deleteOldest(dir)
}

// finishAside completes the replacement of a store that a crash has interrupted. If there is no store in dir, the new one takes its place.
// Otherwise the new one may be incomplete and is removed.
func finishAside(dir string) error {
	replacement := dir + freshMark
	if _, err := os.Stat(replacement); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	switch _, err := os.Stat(dir); {
	case err == nil:
		return os.RemoveAll(replacement)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	if err := os.Rename(replacement, dir); err != nil {
		return err
	}
	return files.SyncDir(filepath.Dir(dir))
}

// makeGated makes an empty store that is gated, so its node does not vote.
func makeGated(dir, id string, epoch uint64) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, logFile))
	if err != nil {
		return err
	}
	if err := errors.Join(bolt.Set([]byte(keyNode), []byte(id)), bolt.SetUint64([]byte(keyRejoin), 1), bolt.SetUint64([]byte(keyEpoch), epoch),
		bolt.Close()); err != nil {
		return err
	}
	return files.SyncDir(dir)
}

// deleteOldest deletes stores that were set aside, until keptAside are left.
func deleteOldest(dir string) error {
	paths, err := asidePaths(dir)
	if err != nil {
		return err
	}
	for _, path := range paths[:max(len(paths)-keptAside, 0)] {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove the oldest store that was set aside: %w", err)
		}
	}
	return nil
}

// asidePaths returns the directories of the stores that were set aside, oldest first.
func asidePaths(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(dir)+asideMark) {
			out = append(out, filepath.Join(filepath.Dir(dir), e.Name()))
		}
	}
	slices.Sort(out) // the names end with the time
	return out, nil
}

// ListAside describes the stores that were set aside from dir, newest first. A description that can't be read is left empty.
func ListAside(dir string) []fsm.SetAside {
	paths, err := asidePaths(dir)
	if err != nil {
		return nil
	}
	out := make([]fsm.SetAside, 0, len(paths))
	for _, path := range slices.Backward(paths) {
		var s fsm.SetAside
		if b, err := os.ReadFile(filepath.Join(path, asideNote)); err == nil {
			_ = json.Unmarshal(b, &s)
		}
		s.Path = path
		out = append(out, s)
	}
	return out
}
