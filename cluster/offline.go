package cluster

import (
	"errors"
	"log/slog"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/fsm"
)

// Offline is the content of a node's store, read while its agent does not run.
type Offline struct {
	// State has all entries of the store applied, also those at the end that may never have been committed.
	State *fsm.Store
	// Index and Term are those of the last entry, 0 for an empty store.
	Index, Term uint64
	// Snapshot is the log index of the newest snapshot. Everything up to it is known to have been committed.
	Snapshot uint64
	// Voters are the ids of the voters that the store knows of, sorted.
	Voters []string
	// Gated reports that the store may lack entries that its node once had, and that no leader has brought it up to date since.
	Gated bool
	// Owner is the id of the node that the store belongs to.
	Owner string
	// Salvaged is the damaged store from which Salvage has read, nil if there is none. Its At is zero if it was not set aside.
	Salvaged *fsm.SetAside

	epoch uint64 // in which the store was begun
}

// ErrInUse is the error of ReadOffline for a store that an agent has open.
var ErrInUse = logstore.ErrInUse

// ReadOffline reads the store in dir. It changes nothing, except that it completes or removes what a crash has left unfinished. A missing
// or empty store is not an error. For a damaged store it returns an error and no content.
func ReadOffline(dir string, logger *slog.Logger) (*Offline, error) {
	out := &Offline{State: fsm.NewStore()}
	d, err := logstore.OpenStopped(dir, logger)
	if err != nil || d == nil {
		return out, err
	}
	return out, errors.Join(out.read(d), d.Close())
}

func (o *Offline) read(d *logstore.Store) error {
	var err error
	if o.Owner, err = d.Owner(); err != nil {
		return err
	}
	if o.Gated, err = d.Gated(); err != nil {
		return err
	}
	if o.epoch, _, err = d.Epoch(); err != nil {
		return err
	}
	newest, err := d.Newest()
	if err != nil {
		return err
	}
	if newest != nil {
		o.Index, o.Term, o.Snapshot = newest.Index, newest.Term, newest.Index
	}
	last, err := d.Logs.LastIndex()
	if err != nil {
		return err
	}
	if last > o.Index {
		var l raft.Log
		if err := d.Logs.GetLog(last, &l); err != nil {
			return err
		}
		o.Index, o.Term = last, l.Term
	}
	list := apply.NewMembership()
	err = stream.Replay(d, apply.New(o.State, list), list, last)
	o.Voters = slices.Sorted(slices.Values(list.Voters()))
	return errors.Join(err, o.State.Halted())
}
