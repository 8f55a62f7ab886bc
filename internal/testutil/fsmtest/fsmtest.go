// Package fsmtest lets tests change a replicated state without a cluster.
package fsmtest

import (
	"cmp"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Marshal encodes a command in the current format, as the leader of a new fleet does, unless c.Format asks for an older one. Tests use it
// instead of fsm.MarshalCommand, which picks the oldest format that fits, and with it the behaviour of an old release.
func Marshal(c fsm.Command) ([]byte, error) {
	c.Format = cmp.Or(c.Format, fsm.Format)
	return fsm.MarshalCommand(c)
}

// State is a state with its log. It is not safe for concurrent use, but its Store is.
type State struct {
	*fsm.Store
	Index  uint64 // of the last entry
	Format uint32 // of new entries; 0 for the current one
	t      testing.TB
}

// New returns an empty state.
func New(t testing.TB) *State { return &State{Store: fsm.NewStore(), t: t} }

// Apply applies one operation, stamped with the present time, and returns its result. The test fails if the state refuses it.
func (s *State) Apply(op fsm.Op) fsm.Result {
	s.t.Helper()
	data, err := Marshal(fsm.Command{Time: time.Now(), Actor: "test", Op: op, Format: s.Format})
	if err != nil {
		s.t.Fatal(err)
	}
	s.Index++
	res, err := s.ApplyBatch([]fsm.Entry{{Index: s.Index, Data: data}})
	if err != nil {
		s.t.Fatal(err)
	}
	if res[0].Err != nil {
		s.t.Fatalf("%+v: %v", op, res[0].Err)
	}
	return res[0]
}
