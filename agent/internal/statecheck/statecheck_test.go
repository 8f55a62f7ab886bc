package statecheck

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestVerdicts(t *testing.T) {
	// Each letter is a voter's hash. This node has the hash a; A is this node as a voter, and - is a voter at another log index.
	for hashes, want := range map[string]verdict{
		"A": confirmed, "Aab": confirmed, "Aa-": confirmed, "bbAaa": confirmed, "baa": confirmed,
		"Abb": outvoted, "Aabbb": outvoted, "bb-": outvoted,
		"Ab-": disputed, "Abc": disputed, "Abb--": disputed, "Aabb": disputed, "b": disputed,
		"A--": unknown, "Aa---": unknown, "": unknown,
	} {
		var voters []string
		for i, hash := range hashes {
			voters = append(voters, fmt.Sprint("n", i))
			if hash == 'A' {
				voters[i] = "self"
			}
		}
		tally := newTally("self", voters)
		tally.add("self", 7, "a")
		for i, hash := range hashes {
			if hash == '-' {
				tally.add(voters[i], 8, "b")
			} else if hash != 'A' {
				tally.add(voters[i], 7, string(hash))
			}
		}
		if tally.best.verdict != want {
			t.Errorf("%s: %+v, want %d", hashes, tally.best, want)
		}
	}
}

// scene is the checker of n1, one of three voters. n2 and n3 share the state in others.
type scene struct {
	Checker
	others          atomic.Pointer[fsm.Store]
	diverged, alone atomic.Bool
	suspects        atomic.Bool
	calls           atomic.Int32
}

func newScene(t *testing.T, leader string) *scene {
	s := &scene{}
	s.others.Store(fsm.NewStore())
	s.Store, s.SetDiverged = fsm.NewStore(), s.diverged.Store
	s.Status = func() fsm.Status {
		return fsm.Status{Node: "n1", Leader: leader, Term: 1, Quorum: true, CaughtUp: true}
	}
	s.Members = func() []fsm.Member {
		return []fsm.Member{{ID: "n1", Voter: true, Self: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}, {ID: "n4"}}
	}
	s.LeaderDiffers = func() string {
		if s.suspects.Load() {
			return "the leader differs"
		}
		return ""
	}
	s.Ask = func(context.Context, string, fsm.Query) (fsm.Report, error) {
		s.calls.Add(1)
		if s.alone.Load() {
			return fsm.Report{}, errors.New("unreachable")
		}
		view := s.others.Load().View()
		time.Sleep(50 * time.Millisecond) // virtual
		return fsm.Report{Applied: view.Index(), Hash: view.Hash()}, nil
	}
	done := make(chan error)
	go func() { done <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func declare(t *testing.T, s *fsm.Store, vm string) {
	t.Helper()
	data, err := fsmtest.Marshal(fsm.Command{Actor: "test", Time: time.Now(), Op: fsm.DeclareVM{ID: vm, Owner: "acct-1"}})
	if err == nil {
		_, err = s.ApplyBatch([]fsm.Entry{{Index: s.View().Index() + 1, Data: data}})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (s *scene) want(t *testing.T, after time.Duration, v verdict, diverged bool) {
	t.Helper()
	time.Sleep(after)
	if (s.Outvoted() != "") != (v == outvoted) || (s.Disputed() != "") != (v == disputed) || s.diverged.Load() != diverged {
		t.Fatalf("outvoted: %q, disputed: %q, diverged: %t", s.Outvoted(), s.Disputed(), s.diverged.Load())
	}
}

func TestABusyLeaderFindsThatItIsWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, "n1")
		s.want(t, time.Minute, confirmed, false)
		for range 1000 { // each answer is outdated when it arrives
			declare(t, s.Store, "wrong")
			declare(t, s.others.Load(), "right")
			time.Sleep(23 * time.Millisecond)
		}
		s.want(t, 0, outvoted, true)
		s.alone.Store(true)
		s.want(t, time.Minute, disputed, true)
		s.alone.Store(false)
		s.others.Store(s.Store)
		s.want(t, time.Minute, confirmed, false)
	})
}

func TestAFollowerPollsOnlyAfterADifference(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, "n2")
		s.want(t, time.Hour, confirmed, false)
		if calls := s.calls.Load(); calls != 2 {
			t.Errorf("%d calls, want one to each other voter at the start", calls)
		}
		declare(t, s.Store, "wrong")
		declare(t, s.others.Load(), "right")
		s.alone.Store(true)
		s.suspects.Store(true)
		s.want(t, 10*time.Second, disputed, false)
		s.alone.Store(false)
		s.want(t, time.Minute, outvoted, true)
	})
}
