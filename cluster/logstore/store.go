// Package logstore keeps raft's log, votes and snapshots on the disk of a node.
//
// It adds what raft, raft-boltdb and bbolt lack. Each entry has a checksum, because a flipped bit in a page would otherwise be applied on
// one node only. The first failure of the disk is final, and so is a call that does not return (see watchdog). Only a snapshot that can't
// be written is tried again. A damaged store is renamed and replaced by an empty one that is gated: its node does not vote before a leader
// has brought it up to date (see aside.go). An empty store is never taken for a new fleet.
package logstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/internal/util/files"
)

const (
	logFile       = "raft.db"   // votes, and our own keys
	snapshotsDir  = "snapshots" // raft's own name
	keptSnapshots = 2
	lockTime      = 3 * time.Second // how long to wait for another process that has the log file open
)

// Options configures a Store.
type Options struct {
	Dir   string // created if missing; must not be on a tmpfs
	Node  string // id of the node
	Epoch uint64 // the fleet's epoch, recorded in a store that replaces a damaged one

	// Stuck is how long a call may take before the disk counts as hanging.
	Stuck time.Duration
	// Fatal is called with the first failure of the disk once the store is armed (see Store.Arm). It must end the process.
	Fatal func(error)
	// Appended is called with the time that it took to sync entries of the log; it may be nil.
	Appended func(took time.Duration)
	Logger   *slog.Logger

	segmentSize int  // replaces segmentBytes in tests
	keepLayout  bool // an old log stays in raft.db
}

// Backend stores the data of a Store.
type Backend struct {
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Close     func() error
}

// Store has everything that raft keeps on the disk. Its parts are as safe for concurrent use as raft's own ones.
type Store struct {
	Backend
	opts Options
	dog  *watchdog
	log  *logs                 // Backend.Logs
	bolt *raftboltdb.BoltStore // nil if the store is not on a disk

	snapshots *snapshots // Backend.Snapshots
}

// New puts a watchdog and checksums in front of a Backend.
func New(o Options, b Backend) *Store {
	dog := newWatchdog(o.Dir, o.Stuck, o.Fatal)
	log := &logs{dog: dog, inner: b.Logs, appended: o.Appended}
	b.Logs = log
	b.Stable = &stable{dog: dog, inner: b.Stable}
	snaps := newSnapshots(dog, b.Snapshots, o.Logger)
	b.Snapshots = snaps
	return &Store{Backend: b, opts: o, dog: dog, log: log, snapshots: snaps}
}

// Open opens or makes the store of a node that starts. A damaged store is set aside. An error of the disk is only returned, because it may
// be temporary.
func Open(o Options) (*Store, error) {
	if err := finishAside(o.Dir); err != nil {
		return nil, err
	}
	s, err := open(o)
	damaged, ok := errors.AsType[damagedError](err)
	if !ok {
		return s, err
	}
	at, err := setAside(o, damaged.Error())
	if err != nil {
		return nil, fmt.Errorf("the store %s is %w; it could not be set aside: %w", o.Dir, damaged, err)
	}
	o.Logger.Error("the store was damaged and is set aside; the fleet fills a new one, and this node does not vote until then",
		"damage", damaged.Error(), "kept", at)
	return open(o)
}

// OpenStopped opens the store of a node whose agent does not run. It returns nil if there is none, ErrInUse if an agent has it open, and an
// error if it is damaged.
func OpenStopped(dir string, logger *slog.Logger) (*Store, error) {
	if err := finishAside(dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return nil, nil //nolint:nilnil // a missing store is not an error
	}
	o := offline(dir, logger)
	o.keepLayout = true // so that a dry run changes nothing
	s, err := open(o)
	if inUse(err) {
		return nil, fmt.Errorf("%s: %w", dir, ErrInUse)
	}
	return s, err
}

// offline returns the options for a store while no agent runs on it: a failure is only an error of the call, and a slow disk is not a
// failure.
func offline(dir string, logger *slog.Logger) Options {
	return Options{Dir: dir, Stuck: time.Minute, Fatal: func(error) {}, Logger: logger}
}

// open opens or makes a store and checks all that it holds. An error names the file. It wraps a damagedError if the content can't be relied
// on.
func open(o Options) (*Store, error) {
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the store directory: %w", err)
	}
	path := filepath.Join(o.Dir, logFile)
	if err := syncTree(o.Dir); err != nil {
		return nil, fmt.Errorf("sync the store: %w", err)
	}
	if err := checkSnapshots(o.Dir); err != nil {
		return nil, err
	}
	in, err := checkBolt(path)
	if err != nil {
		return nil, fmt.Errorf("the store %s: %w", path, err)
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout: lockTime,
			// bbolt finds the free pages at the start instead of writing their list with each commit.
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("open the store %s (is another agent running?): %w", path, err)
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, keptSnapshots, hclogslog.New(o.Logger, nil))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the snapshots in %s: %w", o.Dir, err), bolt.Close())
	}
	log, err := openLog(o, bolt, in)
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	s := New(o, Backend{Logs: log, Stable: bolt, Snapshots: &syncedSnapshots{snaps, o.Dir}})
	s.bolt = bolt
	s.Backend.Close = func() error {
		if files, moved := s.log.inner.(*logFiles); moved {
			return errors.Join(files.Close(), bolt.Close())
		}
		return bolt.Close()
	}
	if err := errors.Join(s.checkNewest(), s.checkEntries(), files.SyncDir(o.Dir)); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if !o.keepLayout {
		if err := s.moveToFiles(); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// syncTree syncs a directory with its name and all its content. The last writes of a killed agent may be only in the page cache. The next
// agent reads and acknowledges them, so they must survive a power cut from then on.
func syncTree(dir string) error {
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = files.SyncDir(filepath.Join(dir, name)) // works for files, too
		}
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			return nil // such as lost+found; if the store needs the file, opening it fails later
		}
		return err
	})
	return errors.Join(err, files.SyncDir(filepath.Dir(dir)))
}

// Where returns the directory of the store, for messages.
func (s *Store) Where() string { return s.opts.Dir }

// Watch ends the process when a call hangs, until ctx ends.
func (s *Store) Watch(ctx context.Context) { s.dog.watch(ctx) }

// Arm makes every failure of the disk end the process from now on, also one that has happened before. Before Arm, a failure only makes
// calls return an error.
func (s *Store) Arm() { s.dog.arm() }

// Failure returns the error that has made the store unusable, nil if it works.
func (s *Store) Failure() error { return s.dog.err() }

// Slowest returns the duration of the slowest call, among those under way and those of the last minute. It is accurate to a fifth of
// Options.Stuck.
func (s *Store) Slowest() time.Duration { return s.dog.slowest() }

// Close closes the files. A failure no longer ends the process.
func (s *Store) Close() error {
	s.dog.armed.Store(false)
	return s.Backend.Close()
}
