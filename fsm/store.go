package fsm

import (
	"errors"
	"sync/atomic"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// Entry is one committed log entry.
type Entry struct {
	Index uint64
	Data  []byte // an encoded Command
}

// Store holds the state. One goroutine writes (ApplyBatch, Restore); any number read Views. Readers, snapshots and the writer never block
// each other.
type Store struct {
	current   atomic.Value // a *View. With atomic.Pointer, each importing package would compile a wrapper for every method of View
	halted    atomic.Pointer[UnsupportedError]
	keepAfter atomic.Uint64 // see KeepAudit
	writer
}

// writer has the limits and the buffers that Apply uses again for each batch of entries.
type writer struct {
	limits   limits
	json     schema.JSON // for encoding what is audited
	buf      []byte      // for encoding what is hashed
	archives archives
}

// NewStore returns an empty state at index 0.
func NewStore() *Store { return newStore(defaultLimits()) }

func newStore(l limits) *Store {
	s := &Store{writer: writer{limits: l}}
	s.keepAfter.Store(keepsNothing)
	s.current.Store(newView(newState(), 0))
	return s
}

// View returns the current state; never nil, never changes.
func (s *Store) View() *View { return s.current.Load().(*View) }

// ApplyBatch applies committed entries in order, and then publishes one View with all of them. Entries up to the View's index are skipped;
// their results have only the index. It returns a result for each entry.
//
// An entry that this build can't read halts the store: neither it nor any later entry is applied. The error is an *UnsupportedError with
// the version that is needed, and there are only results for the entries before. Every later call returns the same error, until a Restore.
func (s *Store) ApplyBatch(entries []Entry) ([]Result, error) {
	if err := s.Halted(); err != nil {
		return nil, err
	}
	old := s.View()
	a := applier{state: old.state, writer: s.writer, keepAfter: s.keepAfter.Load()}
	results := make([]Result, 0, len(entries))
	var halt error
	for _, e := range entries {
		if e.Index <= a.index {
			results = append(results, Result{Index: e.Index})
			continue
		}
		r, err := a.entry(e)
		if err != nil {
			halt = err
			break
		}
		results = append(results, r)
	}
	s.writer = a.writer
	if a.index != old.index {
		s.publish(a.state, old.restored)
	}
	if unsupported, ok := errors.AsType[*UnsupportedError](halt); ok {
		s.halted.Store(unsupported)
	}
	return results, halt
}

// publish makes a state the current one and wakes the watchers.
func (s *Store) publish(next state, restored uint64) {
	view := newView(next, restored)
	view.freeze()
	old := s.current.Swap(view).(*View)
	close(old.superseded)
	close(old.urgent) // last, because Go runs the goroutine that was woken last before the others
}

// Halted returns the error that has halted the store, nil if it applies entries.
func (s *Store) Halted() error {
	if err := s.halted.Load(); err != nil {
		return err
	}
	return nil
}
