package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/internal/util/files"
)

const (
	entriesDir   = "log"
	movingDir    = "log.moving"
	movedAtOnce  = 512      // entries
	segmentBytes = 16 << 20 // size of each file of the log, allocated when the file is created
)

// logFiles is raft's log in files of its own: a write-ahead log, which syncs once for each append. bbolt, which has everything else, syncs
// twice.
type logFiles struct {
	*wal.WAL
	meta *metadb.BoltMetaDB
	dir  string
}

func openFiles(dir string, o Options) (*logFiles, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := checkBolt(filepath.Join(dir, metadb.FileName)); err != nil {
		return nil, err
	}
	meta := &metadb.BoltMetaDB{}
	tail, err := recoverTail(dir, meta)
	if err != nil {
		return nil, errors.Join(damageOr(err), meta.Close())
	}
	log, err := wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentFiler(segment.NewFiler(dir, segmentFS{walfs.New(), tail})),
		wal.WithSegmentSize(cmp.Or(o.segmentSize, segmentBytes)),
		wal.WithLogger(hclogslog.New(o.Logger, nil)))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		err = damagedError{err} // a file with entries is missing, or the one that lists these files
	}
	if err == nil {
		err = os.Chmod(filepath.Join(dir, metadb.FileName), 0o600)
	}
	if err != nil {
		return nil, errors.Join(damageOr(err), meta.Close())
	}
	return &logFiles{log, meta, dir}, nil
}

// GetLog finds no entry before FirstIndex. The WAL itself still finds entries that were deleted from the beginning of its newest file.
func (e *logFiles) GetLog(index uint64, entry *raft.Log) error {
	if first, err := e.FirstIndex(); err != nil || index < first {
		return cmp.Or(err, raft.ErrLogNotFound) // raft compares with ==
	}
	return e.WAL.GetLog(index, entry)
}

// segmentFS makes files that only their owner can read, and hides a torn write in the tail.
type segmentFS struct {
	*walfs.FS
	tail tailScan
}

func (o segmentFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := o.FS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	// The WAL syncs the file's name with the first append, but not if it was reopened in between.
	return f, errors.Join(os.Chmod(filepath.Join(dir, name), 0o600), files.SyncDir(dir))
}

func (o segmentFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := o.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	if o.tail.tornBytes > 0 { // the WAL opens no other file for writing
		f = &tornFile{WritableFile: f, scan: o.tail}
	}
	return readAhead(f), nil
}

// Close closes the files.
func (e *logFiles) Close() error {
	return errors.Join(e.WAL.Close(), e.meta.Close()) // WAL.Close leaves meta open
}

// openLog opens the log of a store. Its entries are in bolt until SetFormat moves them to the directory entriesDir. A crash during the move
// leaves all of them in bolt.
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

// SetFormat tells the store which format the log of the fleet has. From format 4 on, the entries are in files of their own, which need one
// sync for each append instead of two. The first call with such a format moves them there, while raft's calls wait. After an error, they
// stay where they are.
func (s *Store) SetFormat(format uint32) error {
	if format < 4 || s.bolt == nil {
		return nil
	}
	l := s.log
	l.moving.Lock()
	defer l.moving.Unlock()
	if l.inner != raft.LogStore(s.bolt) {
		return nil
	}
	files, err := s.moveEntries()
	if err != nil {
		return fmt.Errorf("move the log to %s: %w", filepath.Join(s.opts.Dir, entriesDir), err)
	}
	l.inner = files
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

// aheadFile reads a file of the log in large pieces while the log is opened. The WAL library makes a system call for the header of each
// entry, and another one for each entry that it returns: after a busy minute, some 100,000. From the first write on, aheadFile only passes
// calls on.
type aheadFile struct {
	types.WritableFile

	mu     sync.Mutex
	window []byte // the part of the file that begins at the offset at; nil once the file was written to
	at     int64
}

const aheadBytes = 512 << 10

func readAhead(f types.WritableFile) *aheadFile {
	return &aheadFile{WritableFile: f, window: make([]byte, 0, aheadBytes)}
}

func (f *aheadFile) ReadAt(b []byte, off int64) (int, error) {
	if f.fromWindow(b, off) {
		return len(b), nil
	}
	return f.WritableFile.ReadAt(b, off)
}

// fromWindow fills b from the window, which it first moves to off if necessary. It returns false if the window can't have all of b.
func (f *aheadFile) fromWindow(b []byte, off int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if cap(f.window) < len(b) {
		return false
	}
	if off < f.at || off+int64(len(b)) > f.at+int64(len(f.window)) {
		// An error can be ignored here: if b is not complete, aheadFile.ReadAt reads the file again and returns the error.
		n, _ := f.WritableFile.ReadAt(f.window[:cap(f.window)], off)
		f.window, f.at = f.window[:n], off
	}
	return off+int64(len(b)) <= f.at+int64(len(f.window)) && copy(b, f.window[off-f.at:]) == len(b)
}

func (f *aheadFile) WriteAt(b []byte, off int64) (int, error) {
	f.mu.Lock()
	f.window = nil
	f.mu.Unlock()
	return f.WritableFile.WriteAt(b, off)
}
