package logstore

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/palisade/palisade/internal/pki"
)

// Keys in raft's stable store. They can't change, because existing data directories have them.
const (
	keyNode = "palisade/node" // id of the node that the store belongs to
	// keyRejoin is gateShut while the store is gated, and gateOpen otherwise.
	keyRejoin = "palisade/rejoin"
	// keyGate is a copy of keyRejoin by which openLog repairs an old store.
	keyGate = "palisade/gate"
	// keyEpoch is the fleet's epoch in which the store was begun, and keyProof its proof as JSON, if this node began the epoch.
	keyEpoch = "palisade/epoch"
	keyProof = "palisade/epoch-proof"
	// keyFollows is 1 while the node is a non-voter. Then all entries of the log are committed.
	keyFollows = "palisade/follows"
	// keyCommitted is a log index up to which all entries are known to be committed.
	keyCommitted = "palisade/committed"
	// keyUnrelated is the log index of the kernel's rules, saved at a start at which this store ended before that index. The rules may
	// come from another store, so their index does not show which entries of this store are committed.
	keyUnrelated = "palisade/unrelated"
	keyTerm      = "CurrentTerm" // raft's own key
)

// Values of keyRejoin.
const (
	gateShut = 1
	gateOpen = 2
)

// Claim binds the store to a node, so that a store that was copied to another node is refused.
func (s *Store) Claim(id string) error {
	owner, err := s.Owner()
	switch {
	case err != nil:
		return err
	case owner == "":
		return s.Stable.Set([]byte(keyNode), []byte(id))
	case owner != id:
		return fmt.Errorf("the store %s belongs to node %q, this is node %q", s.Where(), owner, id)
	}
	return nil
}

// Owner is the id of the node that the store belongs to, "" if none has claimed it.
func (s *Store) Owner() (string, error) {
	owner, err := s.Stable.Get([]byte(keyNode))
	if err != nil && !notFound(err) {
		return "", err
	}
	return string(owner), nil
}

// Gated reports whether the store may lack entries that its node has acknowledged, or votes that the node has given. Such a node must not
// vote.
func (s *Store) Gated() (bool, error) {
	v, err := s.number(keyRejoin)
	return v == gateShut, err
}

// SetGated changes what Gated returns.
func (s *Store) SetGated(on bool) error {
	if on {
		return setGate(s.Stable, gateShut)
	}
	return setGate(s.Stable, gateOpen)
}

func setGate(in raft.StableStore, gate uint64) error {
	return errors.Join(in.SetUint64([]byte(keyGate), gate), in.SetUint64([]byte(keyRejoin), gate))
}

// NonVoter reports whether the node was a non-voter when it stopped.
func (s *Store) NonVoter() (bool, error) {
	v, err := s.number(keyFollows)
	return v != 0, err
}

// SetNonVoter changes what NonVoter returns.
func (s *Store) SetNonVoter(on bool) error {
	if current, err := s.NonVoter(); err != nil || current == on {
		return err
	}
	var v uint64
	if on {
		v = 1
	}
	return s.Stable.SetUint64([]byte(keyFollows), v)
}

// Committed returns a log index up to which all entries are known to be committed.
func (s *Store) Committed() (uint64, error) { return s.number(keyCommitted) }

// SetCommitted changes what Committed returns.
func (s *Store) SetCommitted(index uint64) error {
	return s.Stable.SetUint64([]byte(keyCommitted), index)
}

// Unrelated returns the log index of the kernel's rules at a start at which this store ended before that index, 0 if there was none.
func (s *Store) Unrelated() (uint64, error) { return s.number(keyUnrelated) }

// SetUnrelated changes what Unrelated returns.
func (s *Store) SetUnrelated(index uint64) error {
	return s.Stable.SetUint64([]byte(keyUnrelated), index)
}

func (s *Store) number(key string) (uint64, error) { return number(s.Stable, key) }

// number returns the value of a key, 0 if there is none.
func number(in raft.StableStore, key string) (uint64, error) {
	v, err := in.GetUint64([]byte(key))
	if err != nil && !notFound(err) {
		return 0, err
	}
	return v, nil
}

// Epoch is the epoch in which the store was begun, with its proof if this node began the epoch.
func (s *Store) Epoch() (uint64, *pki.EpochProof, error) {
	epoch, err := s.number(keyEpoch)
	if err != nil {
		return 0, nil, err
	}
	data, err := s.Stable.Get([]byte(keyProof))
	if err != nil && !notFound(err) {
		return 0, nil, err
	}
	if epoch = max(epoch, 1); len(data) == 0 {
		return epoch, nil, nil
	}
	var p pki.EpochProof
	if err := json.Unmarshal(data, &p); err != nil {
		return 0, nil, damagef("the proof of epoch %d can't be read", epoch)
	}
	return epoch, &p, nil
}

// SetEpoch records the epoch in an empty store, and does nothing to others.
func (s *Store) SetEpoch(epoch uint64) error {
	if used, err := s.Used(); err != nil || used {
		return err
	}
	return s.Stable.SetUint64([]byte(keyEpoch), epoch)
}

// Used reports whether raft has written anything.
func (s *Store) Used() (bool, error) { return raft.HasExistingState(s.Logs, s.Stable, s.Snapshots) }

// RaiseTerm raises raft's term to that of the last entry, before raft starts on a log that a non-voter has written. When raft writes the
// log itself, it raises its term first.
func (s *Store) RaiseTerm() error {
	last, err := s.Logs.LastIndex()
	if err != nil {
		return err
	}
	var l raft.Log
	if last > 0 {
		if err := s.Logs.GetLog(last, &l); err != nil {
			return err
		}
	}
	if meta, err := s.Newest(); err != nil {
		return err
	} else if meta != nil {
		l.Term = max(l.Term, meta.Term)
	}
	if term, err := s.number(keyTerm); err != nil || term >= l.Term {
		return err
	}
	return s.Stable.SetUint64([]byte(keyTerm), l.Term)
}

// Newest describes the newest snapshot, nil if there is none.
func (s *Store) Newest() (*raft.SnapshotMeta, error) {
	list, err := s.Snapshots.List()
	if err != nil || len(list) == 0 {
		return nil, err
	}
	return list[0], nil
}

// LastIndex is the last log index in the log or in a snapshot.
func (s *Store) LastIndex() (uint64, error) {
	last, err := s.Logs.LastIndex()
	if err != nil {
		return 0, err
	}
	meta, err := s.Newest()
	if meta != nil {
		last = max(last, meta.Index)
	}
	return last, err
}

// notFound reports whether the error means that a key is missing. Like raft, notFound also compares the text, because each kind of store
// has an error of its own.
func notFound(err error) bool {
	return errors.Is(err, raftboltdb.ErrKeyNotFound) || err.Error() == raftboltdb.ErrKeyNotFound.Error()
}
