package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
)

// Damaged reports whether an error means that the content of a store is wrong, and not that the disk has failed to return it.
func Damaged(err error) bool {
	_, damaged := errors.AsType[damagedError](err)
	return damaged
}

// Salvage opens the log and the newest snapshot of a damaged store without its raft.db. Both are verified as at a start. The result has no
// votes, so it is only good for beginning a new epoch. Salvage returns nil if the store has neither log nor snapshot.
func Salvage(dir string, logger *slog.Logger) (*Store, error) {
	ids, err := snapshotIDs(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	// Without its metadata, the WAL would begin a new log and delete the files of the old one.
	path := filepath.Join(dir, entriesDir)
	meta, err := os.Stat(filepath.Join(path, metadb.FileName))
	switch gone := errors.Is(err, fs.ErrNotExist); {
	case gone && len(ids) == 0:
		return nil, nil //nolint:nilnil // an empty store is not an error
	case gone, err == nil && meta.Size() == 0:
		return nil, damagef("the log %s is gone", path)
	case err != nil:
		return nil, err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, hclogslog.New(logger, nil))
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	o := offline(dir, logger)
	log, err := openFiles(path, o)
	if err != nil {
		return nil, fmt.Errorf("the log %s: %w", path, err)
	}
	s := New(o, Backend{Logs: log, Stable: raft.NewInmemStore(), Snapshots: &syncedSnapshots{snaps, dir}, Close: log.Close})
	if err := errors.Join(s.checkNewest(), s.checkEntries()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
