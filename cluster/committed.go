package cluster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/internal/util/loop"
)

// After a restart, raft does not know how much of its log is committed until it hears from a leader. A node that starts alone would show no
// blocks, while its kernel enforces them. So the store keeps a committed index, and the state is brought up to it before raft starts. The
// index is written when no more entries follow, and under load every two seconds. Writing it with each commit would cost each command
// another sync.

const (
	// committedQuiet is how often a voter looks for newly committed entries. It writes their index when no more follow, so that the write
	// does not delay a client that sends one command after the other.
	committedQuiet = 250 * time.Millisecond
	// committedBusy is the longest time between two writes of the index while commands are committed without a pause.
	committedBusy = 2 * time.Second
	// committedIdle is the longest time between two writes while the leader commits only barriers, whose times show how recent the state
	// is.
	committedIdle = 30 * time.Second
)

// keepCommitted writes the committed index to the store until ctx ends.
func (c *Cluster) keepCommitted(ctx context.Context, r *running) {
	var saved, seen uint64
	wrote := time.Now()
	for loop.SleepUntilTick(ctx, committedQuiet) {
		commit := r.raft.CommitIndex()
		commands, quiet, since := c.applier.LastIndex() > saved, commit == seen, time.Since(wrote)
		seen = commit
		worthIt := commands && (quiet || since > committedBusy) || since > committedIdle
		if commit <= saved || !worthIt {
			continue
		}
		if r.disk.SetCommitted(commit) != nil {
			return // the store has ended the process
		}
		saved, wrote = commit, time.Now()
	}
}

// provenIndex returns a log index up to which all entries in this store are committed. The index that the kernel has recorded counts, too,
// because only committed entries are enforced. But if the kernel was ever ahead of this store, that index may come from another store and
// is ignored.
func (c *Cluster) provenIndex(d *logstore.Store) (uint64, error) {
	index, err := d.Committed()
	if err != nil {
		return 0, err
	}
	unrelated, err := d.Unrelated()
	if err != nil {
		return 0, err
	}
	if known := c.opts.KnownIndex(); known > unrelated { // only committed entries are enforced
		index = max(index, known)
	}
	return index, nil
}

// replayCommitted applies the entries that are known to be committed. It needs no leader. Later entries may never have been committed, so
// they are not applied.
func (c *Cluster) replayCommitted(d *logstore.Store) error {
	until, err := c.provenIndex(d)
	if err != nil {
		return err
	}
	if err := c.replay(d, until); err != nil {
		return err
	}
	c.noteRecency(d.Logs, c.applier.LastIndex())
	return nil
}

// tail is the last entry that the log had when the store was opened. It may be uncommitted.
type tail struct {
	index uint64
	at    time.Time // when a leader appended it
}

// noteTail records the last entry of the log for wasOff. It must be called before the first connection, because wasOff decides whether
// peers with expired certificates are accepted.
func (c *Cluster) noteTail(logs raft.LogStore) error {
	last, err := logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	var l raft.Log
	if err := logs.GetLog(last, &l); err != nil {
		return err
	}
	if !l.AppendedAt.IsZero() {
		c.tail.Store(&tail{last, l.AppendedAt})
	}
	return nil
}

// leaderless is the length of a gap in the log after which the fleet counts as switched off. A running leader commits a barrier every few
// seconds.
const leaderless = 30 * time.Second

// maxTail limits how many entries after the tail are searched for the time in which the fleet was off.
const maxTail = 1000

// wasOff reports whether the log has a gap around the given time, which means that the fleet had no leader and could not renew
// certificates. It only looks at the log from the last entry before this node started.
func (c *Cluster) wasOff(at time.Time) bool {
	t, d := c.tail.Load(), c.opened.Load()
	if t == nil || d == nil || !at.After(t.at) {
		return false
	}
	pause, from := cmp.Or(c.opts.seams.leaderless, leaderless), t.at
	for i := t.index + 1; i <= t.index+maxTail; i++ {
		var l raft.Log
		switch err := d.Logs.GetLog(i, &l); {
		case errors.Is(err, raft.ErrLogNotFound): // the log ends here; if the state is newer, a snapshot has its later entries
			return c.store.View().Index() < i && time.Since(from) > pause
		case err != nil:
			return false
		case at.Before(l.AppendedAt):
			return l.AppendedAt.Sub(from) > pause
		}
		from = l.AppendedAt
	}
	return false
}

// noteRecency notes when the leader appended the last entry of the state. Everything that was acknowledged before is in the state.
func (c *Cluster) noteRecency(logs raft.LogStore, index uint64) {
	var l raft.Log
	if index == 0 || logs.GetLog(index, &l) != nil || l.AppendedAt.IsZero() { // the entry may be in a snapshot, which has no times
		return
	}
	at := l.AppendedAt
	if at.After(c.started) { // the clocks differ
		at = c.started
	}
	c.recall(at)
}
