// Package fsmtest lets tests change a replicated state without a cluster.
package fsmtest

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// State is a state with its log. It is not safe for concurrent use, but its Store is.
type State struct {
	*fsm.Store
	Index uint64 // of the last entry
	t     testing.TB
}

// New returns an empty state.
func New(t testing.TB) *State { return &State{Store: fsm.NewStore(), t: t} }

// Apply applies one operation, stamped with the present time, and returns its result. The test fails if the state refuses it.
func (s *State) Apply(op fsm.Op) fsm.Result {
	s.t.Helper()
	data, err := fsm.MarshalCommand(fsm.Command{Time: time.Now(), Actor: "test", Op: op})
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
