package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const smallSegment = 8 << 10

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// openSmall opens the store in a data directory, with log files that fill up quickly.
func openSmall(t *testing.T, dataDir string) *Store {
	t.Helper()
	o := options(t, filepath.Join(dataDir, "raft"))
	o.segmentSize = smallSegment
	s, err := Open(o)
	must(t, err)
	return s
}

// appendBatch appends one entry for each size.
func appendBatch(s *Store, term uint64, sizes ...int) error {
	last, err := s.LastIndex()
	var batch []*raft.Log
	for _, size := range sizes {
		last++
		// The data looks like an index frame at every offset, so that the remains of a torn write do harm if they are read.
		batch = append(batch, &raft.Log{Index: last, Term: term, Data: bytes.Repeat([]byte{2}, size)})
	}
	return errors.Join(err, s.Logs.StoreLogs(batch))
}

func takeSnapshot(s *Store, index, term uint64) error {
	_, encoder := raft.NewInmemTransport("")
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, index, term, onlyVoter("n1"), 1, encoder)
	if err != nil {
		return err
	}
	_, err = sink.Write(bytes.Repeat([]byte{byte(index)}, 2000))
	return errors.Join(err, sink.Close())
}

// describe returns all that a store holds, as one line.
func describe(t *testing.T, s *Store) string {
	t.Helper()
	term, err1 := s.number(keyTerm)
	committed, err2 := s.Committed()
	gated, err3 := s.Gated()
	epoch, _, err4 := s.Epoch()
	vote, _ := s.Stable.Get([]byte(keyVote)) // may be missing
	must(t, err1, err2, err3, err4)
	line := fmt.Appendf(nil, "epoch %d, term %d, vote %q, committed %d, gated %t, entries", epoch, term, vote, committed, gated)
	first, err1 := s.Logs.FirstIndex()
	last, err2 := s.Logs.LastIndex()
	meta, err3 := s.Newest()
	must(t, err1, err2, err3)
	for i := max(first, 1); i <= last; i++ {
		var l raft.Log
		must(t, s.Logs.GetLog(i, &l))
		line = fmt.Appendf(line, " %d:%x", i, Checksum(&l))
	}
	if meta != nil {
		_, r, err := s.Snapshots.Open(meta.ID)
		must(t, err)
		content, err := io.ReadAll(r)
		must(t, err, r.Close())
		line = fmt.Appendf(line, ", snapshot %d:%x", meta.Index, crc32.ChecksumIEEE(content))
	}
	return string(line)
}

// runWorkload runs in the traced process, and ends it. After each step, which must be atomic, it prints what the store holds.
func runWorkload(t *testing.T, name, dataDir string) {
	s := openSmall(t, dataDir)
	step := func(errs ...error) {
		t.Helper()
		must(t, errs...)
		fmt.Fprintln(os.Stdout, describe(t, s))
	}
	step()
	switch name {
	case "votes":
		step(s.SetGated(true))
		step(s.SetGated(false))
		step(s.Stable.SetUint64([]byte(keyTerm), 2))
		step(s.Stable.Set([]byte(keyVote), []byte("n2")))
		step(s.SetGated(true))
	case "log":
		step(appendBatch(s, 1, 100, 2000))
		step(appendBatch(s, 1, 700, 700, 700))
		step(s.SetCommitted(3))
		step(appendBatch(s, 1, smallSegment)) // seals the file
		step(appendBatch(s, 1, 1500, 10, 10))
		step(s.Logs.DeleteRange(9, 9)) // seals a file early
		step(appendBatch(s, 2, smallSegment))
		step(s.Logs.DeleteRange(5, 9)) // deletes whole files
		step(appendBatch(s, 3, 10))
	case "snapshots":
		step(appendBatch(s, 1, 10, smallSegment))
		step(appendBatch(s, 1, 10, 10, 10, 10, 10))
		step(takeSnapshot(s, 3, 1))
		step(s.Logs.DeleteRange(1, 3))
		step(takeSnapshot(s, 6, 2), s.Logs.DeleteRange(4, 7)) // from a leader, in conflict with the log
		step(appendBatch(s, 2, 10))
		step(takeSnapshot(s, 40, 2), s.Logs.DeleteRange(7, 7)) // beyond the log; the oldest snapshot is deleted
		step(appendBatch(s, 2, 10))
	case "replacement":
		step(appendBatch(s, 1, 10))
		var err error
		s, err = s.SetAside("a test")
		step(err)
		state := fsmtest.New(t)
		state.Apply(fsm.DeclareVM{ID: "vm", Owner: "acct-1"})
		must(t, s.Close())
		epoch := Epoch{Node: "n1", Term: 2, View: state.View(), Proof: &pki.EpochProof{Epoch: 2}}
		_, err = epoch.Replace(t.Context(), s.Where(), s.opts.Logger)
		s = openSmall(t, dataDir)
		step(err)
	case "rotation":
		step(appendBatch(s, 1, smallSegment))
		step(appendBatch(s, 1, 10))
	case "restart":
		step(appendBatch(s, 2, 600))
	default:
		t.Fatalf("unknown workload %q", name)
	}
	must(t, s.Close())
	os.Exit(0)
}
