package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
)

// send sends one message with entries, or a snapshot, and returns the last index in it.
func (s *Server) send(ctx context.Context, conn peer.Downstream, from, to uint64) (uint64, error) {
	msg, last, err := s.read(from, to)
	if errors.Is(err, errCompact) {
		return s.sendSnapshot(ctx, conn)
	}
	if err == nil {
		err = conn.Send(msg)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return last, err
}

// read returns a message with entries between two indexes, and the last index in it. errCompact means that the log begins later.
func (s *Server) read(from, to uint64) (*peerpb.FollowDown, uint64, error) {
	logs, _ := s.stores()
	if logs == nil {
		return nil, 0, errNoStore
	}
	// Non-voters that wait for the next entries share one message, which is in memory. A non-voter that is behind gets messages of its own,
	// which are read from the disk, and delays no other.
	shared := to-from < batchEntries
	if shared {
		s.batch.mu.Lock()
		defer s.batch.mu.Unlock()
		if s.batch.msg != nil && s.batch.from == from && s.batch.last <= to {
			return s.batch.msg, s.batch.last, nil
		}
	}
	var entries []*peerpb.FollowEntry
	size := 0
	for i := from; i <= to && len(entries) < batchEntries && (size < batchBytes || len(entries) == 0); i++ {
		var l raft.Log
		err := logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) || from == 0 {
			if i > from {
				break
			}
			return nil, 0, errCompact
		}
		if err != nil {
			return nil, 0, err
		}
		if len(entries) > 0 && size+len(l.Data) > batchBytes {
			break
		}
		size += len(l.Data)
		entries = append(entries, encodeEntry(&l))
	}
	last := entries[len(entries)-1].GetIndex()
	msg := &peerpb.FollowDown{What: &peerpb.FollowDown_Entries{Entries: &peerpb.FollowEntries{Entries: entries}}}
	if shared {
		s.batch.from, s.batch.last, s.batch.msg = from, last, msg
	}
	return msg, last, nil
}

// sendSnapshot sends the newest snapshot and returns its index.
func (s *Server) sendSnapshot(ctx context.Context, conn peer.Downstream) (uint64, error) {
	for waiting := true; waiting; {
		select {
		case s.snaps <- struct{}{}:
			defer func() { <-s.snaps }()
			waiting = false
		case <-time.After(s.every):
			if err := s.sayAlive(conn); err != nil {
				return 0, err
			}
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
	_, store := s.stores()
	if store == nil {
		return 0, errNoStore
	}
	list, err := store.List()
	if err != nil {
		return 0, err
	}
	if len(list) == 0 {
		return 0, fmt.Errorf("%w, and there is no snapshot", errCompact)
	}
	meta, rc, err := store.Open(list[0].ID)
	if err != nil {
		return 0, err
	}
	defer rc.Close()
	if err := conn.Send(&peerpb.FollowDown{What: &peerpb.FollowDown_Snapshot{Snapshot: &peerpb.FollowSnapshot{
		Index: meta.Index, Term: meta.Term, Configuration: raft.EncodeConfiguration(meta.Configuration),
		ConfigurationIndex: meta.ConfigurationIndex, Size: uint64(max(meta.Size, 0)),
	}}}); err != nil {
		return 0, err
	}
	heartbeat := time.Now()
	for buf, left := make([]byte, chunkBytes), meta.Size; left > 0; {
		n, err := io.ReadFull(rc, buf[:min(left, chunkBytes)])
		if err != nil {
			return 0, fmt.Errorf("read snapshot %s: %w", meta.ID, err)
		}
		left -= int64(n)
		if err := conn.Send(&peerpb.FollowDown{What: &peerpb.FollowDown_Chunk{Chunk: buf[:n:n]}}); err != nil {
			return 0, err
		}
		if time.Since(heartbeat) > s.every {
			if err := s.sayAlive(conn); err != nil {
				return 0, err
			}
			heartbeat = time.Now()
		}
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
	}
	return meta.Index, nil
}

// sayAlive sends a heartbeat, so that the non-voter does not take the stream for dead.
func (s *Server) sayAlive(conn peer.Downstream) error {
	now, _ := s.current()
	return conn.Send(s.beat(now))
}

func (s *Server) beat(p progress) *peerpb.FollowDown {
	age := int64(-1)
	if !p.Contact.IsZero() {
		age = max(int64(time.Since(p.Contact)), 0)
	}
	return &peerpb.FollowDown{What: &peerpb.FollowDown_Beat{Beat: &peerpb.FollowBeat{
		Leader: p.ID, Term: p.Term, Commit: p.Commit, Age: age, Path: p.Path, Attached: p.Attached, Index: p.index,
	}}}
}

func encodeEntry(l *raft.Log) *peerpb.FollowEntry {
	return &peerpb.FollowEntry{
		Index: l.Index, Term: l.Term, Type: uint32(l.Type), Data: l.Data, Seal: logstore.Checksum(l),
		AppendedUnixNano: peerpb.Nanos(l.AppendedAt),
	}
}

// decodeEntry checks the checksum of an entry.
func decodeEntry(m *peerpb.FollowEntry) (*raft.Log, error) {
	l := &raft.Log{
		Index: m.GetIndex(), Term: m.GetTerm(), Type: raft.LogType(m.GetType()), Data: m.GetData(),
		AppendedAt: peerpb.Time(m.GetAppendedUnixNano()),
	}
	if want := logstore.Checksum(l); string(want) != string(m.GetSeal()) {
		return nil, fmt.Errorf("entry %d came with the checksum %x, want %x", l.Index, m.GetSeal(), want)
	}
	return l, nil
}
