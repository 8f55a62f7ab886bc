package logstore

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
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
