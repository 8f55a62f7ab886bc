package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// Shared is a fleet that the tests of a package use one after the other. The binaries are built, and the fleet is started, when the first
// test needs them. After each test the fleet is repaired.
type Shared struct {
	options func() fleet.Options
	build   func() (Binaries, error)
	dir     string // of the binaries, if a test has needed them

	once sync.Once
	rig  *Rig
	err  error
}

// NewShared returns a fleet that is not started yet.
func NewShared(options func() fleet.Options) *Shared {
	s := &Shared{options: options}
	s.build = sync.OnceValues(func() (Binaries, error) {
		b, err := Build(context.Background())
		s.dir = b.Dir
		return b, err
	})
	return s
}

// Binaries returns the programs that the package's fleets run.
func (s *Shared) Binaries() (Binaries, error) { return s.build() }

// Get returns the fleet, in working order and without blocks. When the test ends, the evidence is kept if it has failed, and the
// fleet is repaired, see Rig.Heal. The fleet costs little while it is idle, so only the test that uses it holds slots.
func (s *Shared) Get(t testing.TB) *Rig {
	t.Helper()
	testenv.Take(t, cost(s.options()))
	s.once.Do(func() {
		b, err := s.build()
		if err != nil {
			s.err = err
			return
		}
		s.rig, s.err = Up(context.Background(), b, s.options())
	})
	if s.rig != nil {
		t.Cleanup(func() { s.repair(t) })
	}
	if s.err != nil {
		t.Fatal(s.err)
	}
	return s.rig
}

func (s *Shared) repair(t testing.TB) {
	t.Helper()
	if t.Failed() {
		KeepEvidence(t, s.rig.Fleet)
	} else {
		defer KeepEvidence(t, s.rig.Fleet) // the repair may fail
	}
	if s.err == nil {
		s.rig.Heal(t)
	}
}

// Separate starts another fleet with the same programs, for one test.
func (s *Shared) Separate(t testing.TB, o fleet.Options) *Rig {
	t.Helper()
	testenv.NeedRoot(t)
	b, err := s.build()
	if err != nil {
		t.Fatal(err)
	}
	return Start(t, b, o)
}

// Main runs the tests of a package in namespaces of their own, and takes the fleet down. It returns the exit code.
func (s *Shared) Main(m *testing.M) int {
	testenv.Isolate()
	code := m.Run()
	if s.rig != nil {
		if err := errors.Join(s.rig.DataRaces(), s.rig.Down(context.Background())); err != nil {
			fmt.Fprintln(os.Stderr, "the shared fleet:", err)
			code = max(code, 1)
		}
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
	return code
}
