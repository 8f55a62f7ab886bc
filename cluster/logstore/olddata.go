package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/palisade/palisade/internal/util/files"
)

// Up to format 3, the entries of the log were in raft.db. Releases up to 0.10.0 also began each new store that way.

const (
	movingDir   = "log.moving"
	movedAtOnce = 512 // entries
)

// gateOpenBefore4 is the value of keyRejoin for an open gate while the entries are in raft.db. keyGate exists once they are moved, and
// builds up to format 3 do not change it.
const gateOpenBefore4 = 0

// span is the range of entries in a log. Builds up to format 3 could leave a node's old entries in place when the leader sent it a
// snapshot, and then append new entries after a gap. In such a log, first is the first entry after the gap.
type span struct {
	first, last uint64
	gap         bool
}

// add records the next key of the log.
func (in *span) add(key []byte) error {
	if len(key) != 8 {
		return damagef("log key of %d bytes", len(key))
	}
	index := binary.BigEndian.Uint64(key)
	switch {
	case in.last == 0:
		in.first = index
	case index == in.last+1:
	case !in.gap && index > in.last:
		in.first, in.gap = index, true
	default:
		return damagef("entry %d follows entry %d", index, in.last)
	}
	in.last = index
	return nil
}

// openLog opens the log of a store. Its entries are in bolt until moveToFiles moves them to the directory entriesDir. A crash during the
// move leaves all of them in bolt.
//
// Builds up to format 3 know only the log in bolt. If such a build runs after the move, it finds no entries, and takes the value of
// keyRejoin for a shut gate, so it does not vote before a leader has brought it up to date. The entries that it then writes to bolt are
// newer than those in the files.
func openLog(o Options, bolt *raftboltdb.BoltStore, in span) (raft.LogStore, error) {
	path := filepath.Join(o.Dir, entriesDir)
	gate, err1 := number(bolt, keyRejoin)
	own, err2 := number(bolt, keyGate)
	_, err3 := os.Stat(path)
	gone := errors.Is(err3, fs.ErrNotExist)
	switch {
	case err1 != nil || err2 != nil || err3 != nil && !gone:
		return nil, errors.Join(err1, err2, err3)
	case in.last > 0 || gone && gate != gateOpen:
		return bolt, errors.Join(stayInBolt(bolt, in, gate, own), os.RemoveAll(path))
	case gone:
		return nil, damagef("%s is gone", path)
	case gate != own && (gate != gateShut || own == gateOpen): // an older build has shut the gate, and was never brought up to date
		if err := setGate(bolt, gateOpen); err != nil {
			return nil, err
		}
	}
	log, err := openFiles(path, o)
	if err != nil {
		return nil, fmt.Errorf("the log %s: %w", path, err)
	}
	return log, nil
}

// stayInBolt undoes what an interrupted move has left in a store whose entries are in bolt.
func stayInBolt(bolt *raftboltdb.BoltStore, in span, gate, own uint64) (err error) {
	if gate == gateOpen {
		err = bolt.SetUint64([]byte(keyRejoin), gateOpenBefore4)
	}
	if own != 0 && err == nil {
		err = bolt.SetUint64([]byte(keyGate), 0)
	}
	if in.gap && err == nil {
		err = bolt.DeleteRange(1, in.first-1)
	}
	return err
}

// moveToFiles gives a store its directory entriesDir if it has none, and moves the entries in bolt there. A new store gets its log that
// way too. It must be called before anything else uses the store.
func (s *Store) moveToFiles() error {
	if _, moved := s.log.inner.(*logFiles); moved {
		return nil
	}
	files, err := s.moveEntries()
	if err != nil {
		return fmt.Errorf("move the log to %s: %w", filepath.Join(s.opts.Dir, entriesDir), err)
	}
	s.log.inner = files
	return nil
}

func (s *Store) moveEntries() (*logFiles, error) {
	path, moving := filepath.Join(s.opts.Dir, entriesDir), filepath.Join(s.opts.Dir, movingDir)
	first, err1 := s.bolt.FirstIndex()
	last, err2 := s.bolt.LastIndex()
	if err := errors.Join(err1, err2, os.RemoveAll(moving)); err != nil {
		return nil, err
	}
	to, err := openFiles(moving, s.opts)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(copyEntries(to, s.bolt, first, last), to.Close()); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Rename(moving, path), files.SyncDir(s.opts.Dir)); err != nil {
		return nil, err
	}
	log, err := openFiles(path, s.opts)
	if err != nil {
		return nil, err
	}
	gate, err := number(s.bolt, keyRejoin)
	if gate == gateOpenBefore4 {
		gate = gateOpen
	}
	if err == nil {
		err = setGate(s.bolt, gate)
	}
	if err == nil && last > 0 {
		err = s.bolt.DeleteRange(first, last)
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

func copyEntries(to, from raft.LogStore, first, last uint64) error {
	for next := first; next != 0 && next <= last; {
		batch := make([]*raft.Log, 0, movedAtOnce)
		for ; next <= last && len(batch) < movedAtOnce; next++ {
			entry := &raft.Log{}
			if err := from.GetLog(next, entry); err != nil { // the entry includes its checksum
				return err
			}
			batch = append(batch, entry)
		}
		if err := to.StoreLogs(batch); err != nil {
			return err
		}
	}
	return nil
}
