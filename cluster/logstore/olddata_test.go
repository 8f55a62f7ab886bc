package logstore

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// inBolt writes entries as builds up to format 3 do.
func inBolt(t *testing.T, dir string, first, last uint64, gate uint64) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, logFile))
	if err != nil {
		t.Fatal(err)
	}
	var logs []*raft.Log
	for i := first; i <= last; i++ {
		l := entry(i)
		l.Extensions = Checksum(l)
		logs = append(logs, l)
	}
	if err := errors.Join(bolt.StoreLogs(logs), bolt.SetUint64([]byte(keyRejoin), gate), bolt.Close()); err != nil {
		t.Fatal(err)
	}
}

// byOlderBuild opens a closed store like builds up to format 3: they know only bolt, and shut the gate unless it is gateOpenBefore4.
func byOlderBuild(t *testing.T, dir string) (last uint64, votes bool) {
	t.Helper()
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, logFile))
	if err != nil {
		t.Fatal(err)
	}
	last, err1 := bolt.LastIndex()
	gate, err2 := number(bolt, keyRejoin)
	if gate != gateOpenBefore4 {
		err = bolt.SetUint64([]byte(keyRejoin), gateShut)
	}
	if err := errors.Join(err1, err2, err, bolt.Close()); err != nil {
		t.Fatal(err)
	}
	return last, gate == gateOpenBefore4
}

func wantVotes(t *testing.T, s *Store) {
	t.Helper()
	if gated, err := s.Gated(); err != nil || gated {
		t.Errorf("the node does not vote: %v", err)
	}
}

// TestAnOlderBuildAfterTheMove: an older build can't see the moved log, so it must not vote. Its new entries are kept. If it wrote none,
// nothing has changed.
func TestAnOlderBuildAfterTheMove(t *testing.T) {
	dir := diskDir(t)
	inBolt(t, dir, 1, 1500, gateOpenBefore4)
	s := reopen(t, nil, dir)
	store(t, s, 1501, 1502)
	for range 2 {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if last, votes := byOlderBuild(t, dir); last != 0 || votes {
			t.Errorf("an older build finds entry %d, and votes: %t", last, votes)
		}
		s = reopen(t, nil, dir)
		wantEntries(t, s, 1, 1502)
		wantVotes(t, s)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	inBolt(t, dir, 1, 1600, gateShut) // the older build is brought up to date by a leader
	s = reopen(t, nil, dir)
	wantEntries(t, s, 1, 1600)
	if gated, err := s.Gated(); err != nil || !gated {
		t.Errorf("the node votes before it is up to date: %v", err)
	}
	wantEntries(t, reopen(t, s, dir), 1, 1600)
}

// TestALogWithAGap: an older build died after it was given a snapshot, and before it had deleted its old entries. Nothing is missing.
func TestALogWithAGap(t *testing.T) {
	dir := diskDir(t)
	s := reopen(t, nil, dir)
	snapshot(t, s, 40)
	must(t, s.Close(), os.RemoveAll(filepath.Join(dir, entriesDir)))
	inBolt(t, dir, 1, 3, gateOpenBefore4)
	inBolt(t, dir, 41, 42, gateOpenBefore4)
	s = reopen(t, nil, dir)
	wantEntries(t, s, 41, 42)
	wantEntries(t, reopen(t, s, dir), 41, 42)
	if aside := ListAside(dir); len(aside) != 0 {
		t.Errorf("the store was set aside: %+v", aside)
	}
}

// TestAKilledMoveLosesNothing kills a process again and again while it moves the log of an older build.
func TestAKilledMoveLosesNothing(t *testing.T) {
	const last = 5000
	if dir := os.Getenv("PALISADE_MOVE_LOG"); dir != "" {
		reopen(t, nil, dir)
		return
	}
	random := rand.New(rand.NewPCG(1, 2))
	dir := diskDir(t)
	inBolt(t, dir, 1, last, gateOpenBefore4)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for kills := 0; ; kills++ {
		cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestAKilledMoveLosesNothing$")
		cmd.Env = append(os.Environ(), "PALISADE_MOVE_LOG="+dir)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		if kills < 5 && begun(dir, ended) {
			time.Sleep(time.Duration(random.IntN(30)) * time.Millisecond) // somewhere in the middle
			_ = cmd.Process.Kill()
		}
		if err := <-ended; err == nil {
			break
		} else if kills == 5 {
			t.Fatalf("the log was not moved: %v", err)
		}
	}
	s := reopen(t, nil, dir)
	wantEntries(t, s, 1, last)
	wantVotes(t, s)
	if aside := ListAside(dir); len(aside) != 0 {
		t.Errorf("the store was set aside: %+v", aside)
	}
}

// begun waits until a process has begun to move the log in dir. It returns false if the process ends before.
func begun(dir string, ended chan error) bool {
	for {
		select {
		case err := <-ended:
			ended <- err
			return false
		case <-time.After(time.Millisecond):
		}
		if _, err := os.Stat(filepath.Join(dir, movingDir)); err == nil {
			return true
		}
	}
}

func TestAnOldLogIsMovedOnlyByAnAgent(t *testing.T) {
	dir := diskDir(t)
	inBolt(t, dir, 1, 3, gateOpenBefore4)
	s, err := OpenStopped(dir, options(t, dir).Logger)
	must(t, err)
	wantEntries(t, s, 1, 3)
	must(t, s.Close())
	if last, votes := byOlderBuild(t, dir); last != 3 || !votes {
		t.Errorf("an older build finds entry %d, and votes: %t", last, votes)
	}
}

// TestSlowACrashDuringTheMove: after a crash at any point of the move, the store has its entries, and votes.
//
//test:norace it would take too long with the race detector
func TestSlowACrashDuringTheMove(t *testing.T) {
	dir := t.TempDir()
	inBolt(t, filepath.Join(dir, "raft"), 1, 3, gateOpenBefore4)
	r := newRecording(t, dir)
	r.run("restart", func() bool { return true })
	r.verify()
}
