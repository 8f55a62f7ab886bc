package logstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// ErrInUse is the error for a store that an agent has open.
var ErrInUse = errors.New("the store is in use: stop the agent first")

// Create makes the store of a new fleet in dir: its log begins with the entry that makes the node the only voter, followed by the commands.
func Create(dir, node string, commands [][]byte, logger *slog.Logger) error {
	s, err := open(offline(dir, logger))
	if err != nil {
		return err
	}
	return errors.Join(s.Begin(node, commands), s.Close())
}

// Begin writes the first entries of a new fleet into an empty store, see Create.
func (s *Store) Begin(node string, commands [][]byte) error {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(node)
	_, trans := raft.NewInmemTransport(raft.ServerAddress(node)) // raft asks for a transport but does not use it here
	if err := raft.BootstrapCluster(conf, s.Logs, s.Stable, s.Snapshots, trans, onlyVoter(node)); err != nil {
		return fmt.Errorf("write the first entry of the log: %w", err)
	}
	entries := make([]*raft.Log, len(commands))
	for i, data := range commands {
		entries[i] = &raft.Log{Index: uint64(i) + 2, Term: 1, Type: raft.LogCommand, Data: data}
	}
	if err := s.Logs.StoreLogs(entries); err != nil {
		return fmt.Errorf("write the first entries of the log: %w", err)
	}
	return s.Claim(node)
}

func onlyVoter(node string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(node), Address: raft.ServerAddress(node)}}}
}

// Epoch describes the store with which a new epoch of the fleet begins, when the fleet is recovered or restored on one node. That node is
// then the only voter.
type Epoch struct {
	Node  string // id
	Term  uint64 // higher than every known term of the fleet
	View  *fsm.View
	Proof *pki.EpochProof
	Why   string // recorded as the reason in the store that is set aside
}

// Replace begins an epoch in dir. An existing store is set aside; kept is its new path, "" if there was none. An interrupted call has done
// either everything or nothing. The error is ErrInUse if an agent runs on dir.
func (e Epoch) Replace(ctx context.Context, dir string, logger *slog.Logger) (kept string, err error) {
	if e.View.Index() == 0 {
		return "", errors.New("a fleet can't continue from an empty state")
	}
	if err := finishAside(dir); err != nil {
		return "", err
	}
	release, err := lock(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, release()) }()
	replacement := dir + freshMark
	if err := os.RemoveAll(replacement); err != nil {
		return "", err
	}
	if err := e.write(replacement, logger); err != nil {
		return "", errors.Join(fmt.Errorf("write the new store: %w", err), os.RemoveAll(replacement))
	}
	if err := ctx.Err(); err != nil {
		return "", errors.Join(err, os.RemoveAll(replacement))
	}
	switch _, err := os.Stat(dir); {
	case errors.Is(err, os.ErrNotExist):
		return "", finishAside(dir)
	case err != nil:
		return "", err
	}
	return replaceStore(dir, e.Why)
}

// lock keeps agents from opening the store in dir until release is called.
func lock(dir string) (release func() error, err error) {
	path := filepath.Join(dir, logFile)
	none := func() error { return nil }
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return none, nil
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, ReadOnly: true})
	switch {
	case inUse(err):
		return nil, fmt.Errorf("%s: %w", path, ErrInUse)
	case err != nil:
		return none, nil //nolint:nilerr // it is damaged, and no process has it open
	}
	return db.Close, nil
}

func (e Epoch) write(dir string, logger *slog.Logger) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, logFile))
	if err != nil {
		return err
	}
	if err := errors.Join(e.writeKeys(bolt), bolt.Close()); err != nil {
		return err
	}
	snaps, err := raft.NewFileSnapshotStore(dir, keptSnapshots, io.Discard)
	if err != nil {
		return err
	}
	_, encoder := raft.NewInmemTransport("")
	synced := &syncedSnapshots{snaps, dir}
	sink, err := synced.Create(raft.SnapshotVersionMax, e.View.Index(), e.Term, onlyVoter(e.Node), e.View.Index(), encoder)
	if err != nil {
		return err
	}
	if err := WriteSnapshot(e.View, sink); err != nil {
		return err
	}
	// Opening the new store checks its content, as an agent will do at its start.
	s, err := open(offline(dir, logger))
	if err != nil {
		return err
	}
	return errors.Join(s.Close(), files.SyncDir(dir))
}

// writeKeys writes the node, the epoch and its proof into the store. If a crash keeps the node's identity from learning of the epoch, the
// next start reads the proof from the store.
func (e Epoch) writeKeys(bolt *raftboltdb.BoltStore) error {
	proof, err := json.Marshal(e.Proof)
	if err != nil {
		return err
	}
	return errors.Join(
		bolt.Set([]byte(keyNode), []byte(e.Node)),
		bolt.SetUint64([]byte(keyTerm), e.Term),
		bolt.SetUint64([]byte(keyEpoch), e.Proof.Epoch),
		bolt.Set([]byte(keyProof), proof),
	)
}

// WriteSnapshot writes a state as a snapshot and closes or cancels the sink.
func WriteSnapshot(view *fsm.View, sink raft.SnapshotSink) error {
	if err := view.WriteSnapshot(sink); err != nil {
		return errors.Join(fmt.Errorf("write a snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}
