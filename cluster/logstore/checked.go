package logstore

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"runtime/trace"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// logs keeps a checksum with each entry, and refuses to read an entry that was changed on the disk.
type logs struct {
	dog      *watchdog
	inner    raft.LogStore
	appended func(took time.Duration) // may be nil
}

var _ raft.MonotonicLogStore = (*logs)(nil)

// IsMonotonic makes raft remove all entries when it installs a snapshot. Some of them may never have been committed, and would otherwise be
// sent to non-voters.
func (*logs) IsMonotonic() bool { return true }

func (l *logs) FirstIndex() (uint64, error) {
	return get(l.dog, "read of the first index", 1, l.inner.FirstIndex)
}

func (l *logs) LastIndex() (uint64, error) {
	return get(l.dog, "read of the last index", 1, l.inner.LastIndex)
}

func (l *logs) GetLog(index uint64, entry *raft.Log) error {
	return l.dog.do("read of the log", 1, func() error {
		if err := l.inner.GetLog(index, entry); err != nil {
			return err
		}
		if want := Checksum(entry); string(want) != string(entry.Extensions) {
			return damagef("entry %d has the checksum %x, want %x", index, entry.Extensions, want)
		}
		entry.Extensions = nil
		return nil
	})
}

func (l *logs) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *logs) StoreLogs(entries []*raft.Log) error {
	// Raft goes on using the entries concurrently, so the checksums are set in copies.
	sealed := make([]raft.Log, len(entries))
	refs := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		sealed[i] = *entry
		sealed[i].Extensions = Checksum(entry)
		refs[i] = &sealed[i]
	}
	begin := time.Now()
	trace.Log(context.Background(), "block", "writing")
	err := l.dog.do("append to the log", 1, func() error { return l.inner.StoreLogs(refs) })
	trace.Log(context.Background(), "block", "written")
	if err == nil && l.appended != nil {
		l.appended(time.Since(begin))
	}
	return err
}

func (l *logs) DeleteRange(lo, hi uint64) error {
	return l.dog.do("truncation of the log", 1, func() error { return l.inner.DeleteRange(lo, hi) })
}

// Checksum is the CRC-32C of everything in an entry that raft acts on.
func Checksum(entry *raft.Log) []byte {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], entry.Index)
	binary.BigEndian.PutUint64(head[8:], entry.Term)
	head[16] = byte(entry.Type)
	table := crc32.MakeTable(crc32.Castagnoli) // cached by the package
	sum := crc32.Update(crc32.Checksum(head[:], table), table, entry.Data)
	return binary.BigEndian.AppendUint32(nil, sum)
}

type stable struct {
	dog   *watchdog
	inner raft.StableStore

	voteTerm atomic.Uint64 // of a vote whose candidate is still missing, see setVote
}

var _ raft.StableStore = (*stable)(nil)

func (s *stable) Set(key, val []byte) error {
	if string(key) == keyVote {
		return s.setVote(val)
	}
	return s.set(key, val)
}

func (s *stable) set(key, val []byte) error {
	return s.dog.do("write of "+string(key), 1, func() error { return s.inner.Set(key, val) })
}

func (s *stable) Get(key []byte) ([]byte, error) {
	return get(s.dog, "read of "+string(key), 1, func() ([]byte, error) { return s.inner.Get(key) })
}

func (s *stable) SetUint64(key []byte, val uint64) error {
	if string(key) == keyVoteTerm {
		s.voteTerm.Store(val)
		return s.dog.err()
	}
	return s.setUint64(key, val)
}

func (s *stable) setUint64(key []byte, val uint64) error {
	return s.dog.do("write of "+string(key), 1, func() error { return s.inner.SetUint64(key, val) })
}

func (s *stable) GetUint64(key []byte) (uint64, error) {
	return get(s.dog, "read of "+string(key), 1, func() (uint64, error) { return s.inner.GetUint64(key) })
}
