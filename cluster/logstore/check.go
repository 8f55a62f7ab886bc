package logstore

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"golang.org/x/sys/unix"
)

// damagedError is the error for data that was read but is not what was written. A failure to read is another error, because it may be
// temporary.
type damagedError struct{ err error }

func (e damagedError) Error() string { return "damaged: " + e.err.Error() }
func (e damagedError) Unwrap() error { return e.err }

func damagef(format string, args ...any) error { return damagedError{fmt.Errorf(format, args...)} }

// damageOr returns a damagedError for an error of a library that reads the store, unless the error comes from the system or from another
// process that has the file open.
func damageOr(err error) error {
	_, system := errors.AsType[unix.Errno](err)
	_, damaged := errors.AsType[damagedError](err)
	if err == nil || system || damaged || inUse(err) {
		return err
	}
	return damagedError{err}
}

// inUse reports whether an error means that another process has the log file open.
func inUse(err error) bool { return errors.Is(err, bolterrors.ErrTimeout) }

// checkBolt reads every key and value of a bbolt file, and returns the range of log entries in it. It does so read-only and in this
// goroutine, where it can catch the panic of bbolt on a bad page, and the SIGBUS of a truncated file.
func checkBolt(path string) (in span, err error) {
	if st, err := os.Stat(path); errors.Is(err, os.ErrNotExist) || err == nil && st.Size() == 0 {
		return span{}, nil
	}
	// The whole file is read first, because bbolt would call it invalid even if only the disk fails to return it.
	if err := readWhole(path); err != nil {
		return span{}, err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			if err = readWhole(path); err == nil {
				err = damagef("unreadable page: %v", r)
			}
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTime})
	if err != nil {
		return span{}, damageOr(err)
	}
	defer func() { _ = db.Close() }()
	tx, err := db.Begin(false)
	if err != nil {
		return span{}, err
	}
	defer func() { _ = tx.Rollback() }()
	// A truncated file may still have all pages that are in use, but the next write would go beyond its end.
	st, err := os.Stat(path)
	if err != nil {
		return span{}, err
	}
	if st.Size() < tx.Size() {
		return span{}, damagef("the file has %d bytes of %d", st.Size(), tx.Size())
	}
	err = tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		return b.ForEach(func(k, _ []byte) error {
			if string(name) != "logs" {
				return nil
			}
			return in.add(k)
		})
	})
	if err == nil {
		err = loadFreelist(path)
	}
	return in, damageOr(err)
}

// loadFreelist reads the list of free pages, as opening the file for writing will. It panics if the list is damaged. The other pages must
// have been checked first, because bbolt may walk them in a goroutine of its own.
func loadFreelist(path string) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTime, PreLoadFreelist: true})
	if err != nil {
		return err
	}
	return db.Close()
}

// readWhole reads a whole file from the disk, to distinguish a failure of the disk from a missing page. With a memory map, both cause the
// same fault.
func readWhole(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, f)
	return err
}

// checkSnapshots removes unfinished snapshots. It returns an error if there are snapshots but no log file, or if the metadata of the newest
// snapshot is damaged.
func checkSnapshots(dir string) error {
	root := filepath.Join(dir, snapshotsDir)
	entries, err := os.ReadDir(root)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	finished := 0
	for _, e := range entries {
		path := filepath.Join(root, e.Name())
		switch {
		case !e.IsDir():
		case strings.HasSuffix(e.Name(), unfinishedMark):
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("remove an unfinished snapshot: %w", err)
			}
		default:
			finished++
		}
	}
	st, err := os.Stat(filepath.Join(dir, logFile))
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return err
	case finished > 0 && (err != nil || st.Size() == 0):
		return damagef("%s holds snapshots but its log %s is gone, and with it the votes this node gave", dir, logFile)
	}
	return pruneSnapshots(dir)
}

// checkEntries reads every entry of the log, which verifies its checksum, and returns an error if entries are missing. The log itself can't
// tell whether an entry at its end was lost or never synced, so its end is compared with Committed. If the log ends before the newest
// snapshot, its entries are deleted, because the log accepts only the entry that follows its last one. Such entries remain if raft crashed
// before it could delete them. The same is true of a longer log that contradicts the snapshot, which a deposed leader can have.
func (s *Store) checkEntries() error {
	first, err := s.Logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.Logs.LastIndex()
	if err != nil {
		return err
	}
	var entry raft.Log
	for i := first; i != 0 && i <= last; i++ {
		if err := s.Logs.GetLog(i, &entry); err != nil {
			return damageOr(err)
		}
	}
	meta, err := s.Newest()
	if err != nil {
		return err
	}
	var snap uint64
	if meta != nil {
		snap = meta.Index
	}
	committed, err := s.Committed()
	switch {
	case err != nil:
		return err
	case last > 0 && first > snap+1:
		return fmt.Errorf("the store %s: %w", s.Where(), damagef("its log begins at entry %d, its newest snapshot ends at %d", first, snap))
	case max(last, snap) < committed:
		return fmt.Errorf("the store %s: %w", s.Where(), damagef("it ends at entry %d, and had entry %d", max(last, snap), committed))
	case last > 0 && last < snap:
		return s.Logs.DeleteRange(first, last)
	case committed < snap && first <= snap && snap <= last:
		if err := s.Logs.GetLog(snap, &entry); err != nil || entry.Term == meta.Term {
			return err
		}
		return s.Logs.DeleteRange(first, last)
	}
	return nil
}

// checkNewest opens the newest snapshot, which verifies its checksum. Raft would silently use an older snapshot instead of a damaged one,
// although the entries after the older one may be gone.
func (s *Store) checkNewest() error {
	meta, err := s.Newest()
	if err != nil || meta == nil {
		return err
	}
	_, content, err := s.Snapshots.Open(meta.ID)
	if err != nil {
		return damageOr(fmt.Errorf("snapshot %s: %w", meta.ID, err))
	}
	return content.Close()
}
