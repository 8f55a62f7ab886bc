package schedule

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Every node applies the log in order, so an urgent block waits for the entries before it. Many blocks that are due together, a wave, are
// therefore proposed in small batches, and no faster than the leader's kernel takes them.
const (
	// batchWork is the number of blocks and kernel elements that fill a log entry. A VM's suspension has about eight elements.
	batchWork = 450
	// commitWait is how long the next batch waits for the commit of the previous one. If that is not enough, the batch is twice as large,
	// so that distant voters get a wave in a few round trips.
	commitWait = 25 * time.Millisecond
	// kernelWait is how long the next batch waits for the leader's kernel. If that was not enough, batches wait only for stalledWait until
	// the kernel has caught up: other nodes must not depend on a kernel that fails.
	kernelWait  = time.Second
	stalledWait = 20 * time.Millisecond
)

// wave starts and ends the blocks that were due at one measurement of the fleet's time.
type wave struct {
	*Scheduler
	first    time.Time // when the first block was due
	at       time.Time // the fleet's time at the measurement
	measured time.Time // the same moment, by this node's monotonic clock
	stalled  bool      // see kernelWait

	mu    sync.Mutex
	count int    // of the blocks that were started or ended
	index uint64 // of the last entry that started or ended one
	err   error  // of the first proposal that failed
}

// run proposes all that is due in the view, until a proposal fails. Blocks end only after all starts are committed, so that no packets pass
// between a block and another one that replaces it.
func (w *wave) run(ctx context.Context, v *fsm.View) {
	var starts, ends []*fsm.Block // the end of an exception counts as a start
	for b := range v.Due() {
		due := b.Due()
		if due.After(w.at) {
			break
		}
		if due.Equal(b.EndsAt) || due.Equal(b.ConfirmBy) {
			ends = append(ends, b)
		} else {
			starts = append(starts, b)
		}
	}
	w.send(ctx, starts)
	w.send(ctx, ends)
}

// send proposes the blocks in batches, and waits for all results.
func (w *wave) send(ctx context.Context, blocks []*fsm.Block) {
	var proposals sync.WaitGroup
	defer proposals.Wait()
	limit := batchWork
	for len(blocks) > 0 && !w.failed() {
		n := w.batchSize(blocks, limit)
		batch, done := blocks[:n], make(chan struct{})
		proposals.Go(func() {
			defer close(done)
			w.propose(ctx, batch)
		})
		if blocks = blocks[n:]; len(blocks) > 0 {
			limit = w.pace(ctx, done)
		}
	}
}

// batchSize returns how many blocks, from the front of the slice, fill one log entry. It is at least 1.
func (w *wave) batchSize(blocks []*fsm.Block, limit int) int {
	work := 0
	for i, b := range blocks {
		work += 1 + w.Elements(b)
		if work >= limit {
			return i + 1
		}
	}
	return len(blocks)
}

// pace waits until the next batch may be proposed, and returns the limit of its work. done is closed when the previous one has its result.
func (w *wave) pace(ctx context.Context, done <-chan struct{}) (limit int) {
	select {
	case <-done:
		limit = batchWork
	case <-time.After(commitWait):
		limit = 2 * batchWork
	}
	timeout := kernelWait
	if w.stalled {
		timeout = stalledWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	w.stalled = w.WaitEnforced(ctx, w.Store.View().Index()) != nil
	return limit
}

// propose starts or ends blocks by one log entry. The state refuses those that have changed since the wave began.
func (w *wave) propose(ctx context.Context, blocks []*fsm.Block) {
	at := w.at.Add(time.Since(w.measured)) // not Clock.Now, which would jump if somebody set this node's clock
	ops := make([]fsm.Op, len(blocks))
	for i, b := range blocks {
		ops[i] = fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: at}
	}
	r, err := w.Propose(ctx, fsm.Command{Actor: "node:" + w.Node, Op: fsm.Batch{Ops: ops}})
	if err == nil && r.Err != nil {
		err = r.Err
	}
	fired := 0
	for i := range r.Items {
		if r.Items[i].Err == nil {
			fired++
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = cmp.Or(w.err, err)
	if err != nil || fired == 0 {
		return
	}
	if w.count == 0 {
		w.delay.Observe(w.Clock.Now().Sub(w.first).Seconds())
	}
	w.fired.Add(float64(fired))
	w.count, w.index = w.count+fired, max(w.index, r.Index)
}

func (w *wave) failed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err != nil
}
