package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// checkEvery bounds the time until a node notices that it has become a voter, or that the clock has jumped.
	checkEvery = time.Minute
	// sealKeyTime is how long a new standby waits for the seal key before its first backup.
	sealKeyTime = 20 * time.Second
	// stallTimeout is how long an attempt may write nothing before it is abandoned.
	stallTimeout = 5 * time.Minute
	// The delay after a failed attempt doubles from minRetry to maxRetry.
	minRetry, maxRetry = 15 * time.Second, 30 * time.Minute
)

// worker writes this node's backups.
type worker struct {
	node  *feature.Node
	space func(folder string) (free, total uint64, err error)
	busy  sync.Map // has a key for each folder in which an attempt still runs

	// last is this node's result. It can be ahead of the replicated state, so that a failed commit does not cause a second backup.
	last *result

	standbySince time.Time // zero unless this node is the standby

	revision uint64 // of the schedule or request to which the backoff applies
	backoff  time.Duration
	retryAt  time.Time // by the monotonic clock; zero unless the last attempt has failed
}

func newWorker(n *feature.Node) *worker { return &worker{node: n, space: diskSpace} }

func (w *worker) run(ctx context.Context) error {
	return reconcile.Loop{
		Node: w.node, Kinds: []string{shared.BackupSchedules.Name(), requests.Name()}, Reconcile: w.round,
		Deadline: stallTimeout + time.Minute, Every: checkEvery,
	}.Run(ctx)
}

func (w *worker) round(ctx context.Context) (time.Duration, error) {
	view := w.node.View()
	p := planOf(view, homeOf(w.node).Folder)
	if homeOf(w.node).KeyDir == "" { // only an agent has one
		return reconcile.Idle, nil
	}
	if wait := p.firstDue(w.node.Now()).Sub(w.node.Now()); p.isDefault() && wait > 0 && results.Count(view) == 0 {
		return wait, nil
	}
	if !p.Off && (p.fleet == "" || w.node.Doubt() != "") { // backups of a stale or wrong state must not displace good ones
		return time.Second, nil
	}
	rank := w.rank(view)
	if p.Off || rank < 0 {
		w.last, w.backoff, w.retryAt = nil, 0, time.Time{}
		return reconcile.Idle, errors.Join(w.record(ctx), w.deleteOutdated(view, p))
	}
	if w.last == nil {
		stored, _ := results.Get(view, w.node.ID)
		stored.Node = w.node.ID
		w.last = &stored
	}
	if revision := max(p.revision, p.requestIndex); w.revision != revision {
		w.revision, w.backoff = revision, 0
		if w.last.Error != "" { // the admin may have fixed the cause
			w.retryAt = time.Now()
		}
	}
	if w.untilDue(p, rank) == 0 {
		w.backUp(ctx, p)
	}
	if err := ctx.Err(); err != nil {
		return reconcile.Idle, err
	}
	return max(w.untilDue(p, rank), time.Second), w.record(ctx)
}

// deleteOutdated deletes a former voter's backups and keys, because they open the fleet's secrets. It waits until a voter would have
// deleted them all: after a restore every other node is a non-voter for a while, and may have the only record of what was lost.
func (w *worker) deleteOutdated(view *fsm.View, p *plan) error {
	last, found := homeOf(w.node).LastUse(p.fleet)
	if !found || p.Off {
		return nil
	}
	for _, other := range results.All(view) {
		if other.Missing == "" && other.At.Sub(last) >= time.Duration(*p.Keep)*p.interval {
			w.node.Log.Info("this node no longer votes, so it deletes its outdated backups and their keys")
			return homeOf(w.node).Wipe(p.fleet)
		}
	}
	return nil
}

// rank returns this node's position among the nodes that write backups, or -1. These are the voters, and the standby of a fleet of two.
func (w *worker) rank(view *fsm.View) int {
	if rank := slices.Index(w.node.Voters(), w.node.ID); rank >= 0 || !slices.Contains(sealed.Pair(view), w.node.ID) {
		w.standbySince = time.Time{}
		return rank
	}
	if w.standbySince.IsZero() {
		w.standbySince = time.Now()
	}
	return 1
}

// untilDue returns the time until the next attempt, or 0. rank is this node's position among the writers. They start one after the other,
// so that their disks are not all busy at once.
func (w *worker) untilDue(p *plan, rank int) time.Duration {
	if !w.retryAt.IsZero() {
		return max(time.Until(w.retryAt), 0)
	}
	now := w.node.Now()
	stagger := time.Duration(rank) * min(p.interval/60, time.Minute)
	if p.isRequested(w.last) { // the admin waits for it
		stagger = 0
	}
	return max(p.dueAfter(w.last, now).Add(stagger).Sub(now), time.Until(w.standbySince.Add(sealKeyTime)), 0)
}

// backUp makes one attempt, and stores its outcome in w.last.
func (w *worker) backUp(ctx context.Context, p *plan) {
	made, err := w.attempt(ctx, p)
	if made != nil {
		w.last, w.backoff, w.retryAt = made, 0, time.Time{}
		w.node.Log.Info("a scheduled backup was written", "file", made.File, "bytes", made.Bytes)
	} else {
		w.backoff = min(max(2*w.backoff, minRetry), maxRetry, p.interval)
		w.retryAt = time.Now().Add(w.backoff)
	}
	if err != nil {
		w.last.Error = explain(err)
	}
}

// attempt runs a job on a goroutine of its own, and abandons it if it stalls or ctx ends. A system call on an unreachable NFS server can't
// be interrupted, and must not keep the agent from stopping.
func (w *worker) attempt(ctx context.Context, p *plan) (*result, error) {
	stalled := fmt.Errorf("nothing could be written to %s for %.0f minutes", p.Folder, stallTimeout.Minutes())
	if _, running := w.busy.LoadOrStore(p.Folder, true); running {
		return nil, stalled
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var made *result
	var err error
	done, progress := make(chan struct{}), make(chan struct{}, 1)
	j := &job{node: w.node, plan: p, space: w.space, progress: func() { loop.Wake(progress) }}
	go func() {
		defer supervise.Recover(ctx)
		made, err = j.run(ctx)
		w.busy.Delete(p.Folder)
		close(done)
	}()
	for {
		select {
		case <-done:
			return made, err
		case <-progress:
			supervise.Progress(ctx)
		case <-time.After(stallTimeout):
			return nil, stalled
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// record makes this node's object in the replicated state equal to w.last. With each change, it deletes the objects of retired nodes.
func (w *worker) record(ctx context.Context) error {
	view := w.node.View()
	var op fsm.Op
	switch stored, exists := results.Get(view, w.node.ID); {
	case w.last == nil && exists:
		op = results.Delete(w.node.ID, 0)
	case w.last != nil && stored != *w.last:
		op = results.Put(w.node.ID, *w.last, nil)
	default:
		return nil
	}
	ops := []fsm.Op{op}
	for o := range results.Objects(view) {
		if o.ID != w.node.ID && isRetired(view, o.ID) {
			ops = append(ops, results.Delete(o.ID, o.Revision))
		}
	}
	_, err := w.node.Commit(ctx, "node:"+w.node.ID, ops...)
	return err
}
