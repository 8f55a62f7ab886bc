package logstore

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// Files in the directory of a snapshot. Raft has a checksum for the content, but none for the metadata, although a wrong index there makes
// the node skip log entries.
const (
	contentFile  = "state.bin"
	metaFile     = "meta.json"
	checksumFile = "meta.sum" // see metaChecksum; an old snapshot may lack it

	unfinishedMark = ".tmp" // ends the name of the directory while raft writes it
)

// metaChecksum covers the metadata that can't be verified against the snapshot's content.
func metaChecksum(m *raft.SnapshotMeta) []byte {
	text := fmt.Appendf(nil, "%d %d %d", m.Term, m.Index, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		text = fmt.Appendf(text, " %d %q %q", s.Suffrage, s.ID, s.Address)
	}
	return fmt.Appendf(nil, "%x\n", sha256.Sum256(text))
}

// snapshotPosition returns the term and the index that are part of a snapshot's id, zeros if the id is malformed.
func snapshotPosition(id string) (term, index uint64) {
	if _, err := fmt.Sscanf(id, "%d-%d-", &term, &index); err != nil {
		return 0, 0
	}
	return term, index
}

// snapshotIDs lists the finished snapshots of the store in dir, newest first. It relies on their names only.
func snapshotIDs(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsDir))
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var ids []string
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), unfinishedMark) {
			ids = append(ids, e.Name())
		}
	}
	slices.SortFunc(ids, func(a, b string) int {
		termA, indexA := snapshotPosition(a)
		termB, indexB := snapshotPosition(b)
		return cmp.Or(cmp.Compare(termB, termA), cmp.Compare(indexB, indexA), cmp.Compare(b, a))
	})
	return ids, nil
}

// readMeta returns the verified metadata of a snapshot of the store in dir.
func readMeta(dir, id string) (*raft.SnapshotMeta, error) {
	path := filepath.Join(dir, snapshotsDir, id)
	text, err1 := os.ReadFile(filepath.Join(path, metaFile))
	content, err2 := os.Stat(filepath.Join(path, contentFile))
	if err := cmp.Or(err1, err2); errors.Is(err, fs.ErrNotExist) {
		return nil, damagedError{err}
	} else if err != nil {
		return nil, err
	}
	checksum, err := os.ReadFile(filepath.Join(path, checksumFile))
	hasChecksum := !errors.Is(err, fs.ErrNotExist)
	if err != nil && hasChecksum {
		return nil, err
	}
	meta := &raft.SnapshotMeta{}
	if err := json.Unmarshal(text, meta); err != nil {
		return nil, damagef("%s of the snapshot %s: %w", metaFile, path, err)
	}
	var wrong string
	switch term, index := snapshotPosition(id); {
	case meta.Version != raft.SnapshotVersionMax:
		wrong = "version"
	case meta.ID != id || meta.Term != term || meta.Index != index:
		wrong = "name"
	case meta.Size != content.Size():
		wrong = "size"
	case hasChecksum && !bytes.Equal(checksum, metaChecksum(meta)):
		wrong = "checksum"
	default:
		return meta, nil
	}
	return nil, damagef("%s does not match the %s of the snapshot %s", metaFile, wrong, path)
}

// pruneSnapshots removes damaged snapshots other than the newest, such as one whose deletion a crash has interrupted. The node does not
// need them, and raft would choose by their metadata which snapshots it deletes.
func pruneSnapshots(dir string) error {
	ids, err := snapshotIDs(dir)
	if err != nil || len(ids) == 0 {
		return err
	}
	if _, err := readMeta(dir, ids[0]); err != nil {
		return err
	}
	for _, id := range ids[1:] {
		_, err := readMeta(dir, id)
		if _, damaged := errors.AsType[damagedError](err); damaged {
			err = os.RemoveAll(filepath.Join(dir, snapshotsDir, id))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// List returns only the newest snapshot, because the entries after an older one may be gone. It verifies the metadata each time, so that a
// leader does not send damage to other nodes.
func (s *syncedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	ids, err := snapshotIDs(s.dir)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	meta, err := readMeta(s.dir, ids[0])
	if err != nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{meta}, nil
}
