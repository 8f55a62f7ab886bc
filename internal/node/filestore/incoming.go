package filestore

import (
	"context"
	"sync"
)

// incoming runs the downloads of offered shards, one at a time for each shard. They outlive the offer, because on a slow link one file can
// take longer than the offering node waits.
type incoming struct {
	mu      sync.Mutex
	running map[shard]*download
	closed  bool
	wg      sync.WaitGroup
}

type download struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

// run calls fetch and returns its result, or errCopying after fetchTime. If the shard is being downloaded already, run waits for that
// download first: it was started by another offer, so its success says nothing about this one.
func (in *incoming) run(ctx context.Context, s shard, fetch func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	for {
		d, own := in.start(ctx, s, fetch)
		if d == nil {
			return context.Canceled
		}
		select {
		case <-d.done:
			if own || d.err != nil {
				return d.err
			}
		case <-ctx.Done():
			return errCopying
		}
	}
}

// start returns the download of a shard, and whether it has started it. It returns nil after close.
func (in *incoming) start(ctx context.Context, s shard, fetch func(context.Context) error) (_ *download, started bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if d := in.running[s]; d != nil || in.closed {
		return d, false
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	d := &download{cancel: cancel, done: make(chan struct{})}
	in.running[s] = d
	in.wg.Go(func() {
		defer close(d.done)
		defer cancel()
		d.err = fetch(ctx)
		in.mu.Lock()
		defer in.mu.Unlock()
		delete(in.running, s)
	})
	return d, true
}

// close ends all downloads and waits for them.
func (in *incoming) close() {
	in.mu.Lock()
	in.closed = true
	for _, d := range in.running {
		d.cancel()
	}
	in.mu.Unlock()
	in.wg.Wait()
}
