package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/trace"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/fsm"
)

// submit appends commands as the leader, and waits for their outcomes or until ctx ends. node is the member that has sent them.
func (c *Cluster) submit(ctx context.Context, node string, cmds []fsm.Command) []outcome {
	out := make([]outcome, len(cmds))
	fill := func(from int, o outcome) []outcome {
		for i := from; i < len(out); i++ {
			out[i] = o
		}
		return out
	}
	r := c.running.Load()
	if r == nil || r.leadership.current() == nil {
		return fill(0, failed(notAppended, raft.ErrNotLeader))
	}
	if err := c.store.Halted(); err != nil {
		return fill(0, failed(notAppended, fmt.Errorf("this leader's state is halted: %w", err)))
	}
	if !r.inflight.begin() {
		return fill(0, failed(notAppended, raft.ErrRaftShutdown))
	}
	cmds, refusals, release, err := c.screen(ctx, r, cmds)
	end := func() { release(); r.inflight.end() }
	if err != nil {
		end()
		return fill(0, failed(notAppended, err))
	}
	now, err := c.opts.Clock(ctx)
	if err != nil {
		end()
		return fill(0, failed(notAppended, err))
	}
	needed := make([]uint32, len(cmds)) // the lowest command format in which each can be written
	highest := uint32(0)
	for i, cmd := range cmds {
		needed[i] = fsm.FormatOf(cmd.Op)
		highest = max(highest, needed[i])
	}
	var format uint32 // the format to write them in, unless they need a higher one
	leave, err := r.formats.enter(ctx, slices.ContainsFunc(cmds, admits), func() bool {
		view := c.store.View()
		format = view.Writes()
		return max(highest, format) > view.Format()
	})
	if err != nil {
		end()
		return fill(0, failed(notAppended, err))
	}
	with, err := c.batcher.join(ctx)
	if err != nil {
		leave()
		end()
		return fill(0, failed(notAppended, err))
	}
	trace.Log(ctx, "block", "proposed")
	futures := make([]raft.ApplyFuture, len(cmds))
	view := c.store.View()
	for i, cmd := range cmds {
		if refused := cmp.Or(refusals[i], view.ReadableFormat(cmd.Op, needed[i])); refused != nil {
			out[i] = outcome{kind: done, result: fsm.Result{Err: refused}}
			continue
		}
		if admits(cmd) && max(highest, format) > view.Format() {
			out[i] = failed(notAppended, errFormatFirst)
			continue
		}
		cmd.Time, cmd.Format, cmd.Node = now, format, origin(node, max(format, needed[i]))
		data, err := encodeCommand(cmd)
		if err != nil {
			out[i] = failed(invalid, err)
			continue
		}
		left := enqueueTime
		if deadline, ok := ctx.Deadline(); ok {
			left = min(left, time.Until(deadline))
		}
		if left <= 0 {
			fill(i, failed(notAppended, context.DeadlineExceeded))
			break
		}
		futures[i] = r.raft.Apply(data, left)
	}
	// Raft's futures have no context. They end with the commit or with the leadership.
	var mu sync.Mutex
	finished := make(chan struct{})
	go func() {
		defer end()
		defer leave()
		defer close(finished)
		defer c.batcher.leave(with)
		for i, f := range futures {
			if f == nil {
				continue
			}
			err := f.Error()
			var o outcome
			if err == nil {
				o = classify(f.Response(), nil)
			} else {
				o = classify(nil, err)
			}
			mu.Lock()
			out[i] = o
			futures[i] = nil
			mu.Unlock()
		}
	}()
	select {
	case <-finished:
		return out
	case <-ctx.Done():
		mu.Lock()
		defer mu.Unlock()
		answer := append([]outcome(nil), out...)
		for i, f := range futures {
			if f != nil {
				answer[i] = failed(unknown, fmt.Errorf("appended, not committed in time: %w", ctx.Err()))
			}
		}
		return answer
	}
}

// barrier waits until everything committed so far is applied here. It appends an entry to the log.
func (r *running) barrier() error {
	if !r.inflight.begin() {
		return raft.ErrRaftShutdown
	}
	defer r.inflight.end()
	return r.raft.Barrier(enqueueTime).Error()
}

// handOver transfers the leadership before this node stops, so that the fleet always has a leader. It is tried only once in a process,
// because raft can get stuck when it is repeated.
func (c *Cluster) handOver(r *running, limit time.Duration) error {
	if r.raft.State() != raft.Leader || len(apply.VotersIn(r.servers())) < 2 || !r.transferred.CompareAndSwap(false, true) {
		return nil
	}
	ended := make(chan error, 1)
	go func() { ended <- r.raft.LeadershipTransfer().Error() }()
	select {
	case err := <-ended:
		return err
	case <-time.After(limit):
		return errors.New("no other voter took over")
	}
}

// formats makes sure that the first entry of a new command format is never appended while a node is being admitted. Before the leader
// appends an entry, it asks its state whether all nodes can read it (View.Readable). A node with an older build that was admitted in
// between would receive an entry that it can't read, and would halt there. Once such an entry is applied, the state machine refuses nodes
// that can't read it.
type formats struct {
	mu      sync.Mutex
	admits  int           // admissions under way
	raises  bool          // the first entry of a format is under way
	changed chan struct{} // closed when an admission or a first entry ends
}

// errFormatFirst is the error for an admission in the same batch as the first entry of a new format. The entry is appended, the admission
// is not.
var errFormatFirst = errors.New("the log needs a new command format just now")

func newFormats() *formats { return &formats{changed: make(chan struct{})} }

// enter waits until commands may be appended, or ctx ends. admits says whether one of the commands admits a node. raises reports whether
// one of them needs a format that no entry of the log has needed yet. The caller must call leave once the outcomes are known.
func (f *formats) enter(ctx context.Context, admits bool, raises func() bool) (leave func(), err error) {
	for {
		first := raises() // needs no lock, because a format never becomes new again
		if !admits && !first {
			return func() {}, nil
		}
		f.mu.Lock()
		if !f.raises && (!first || f.admits == 0) {
			if first {
				f.raises = true
			} else {
				f.admits++
			}
			f.mu.Unlock()
			return func() { f.leave(first) }, nil
		}
		changed := f.changed
		f.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (f *formats) leave(first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if first {
		f.raises = false
	} else {
		f.admits--
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

func admits(cmd fsm.Command) bool { _, ok := cmd.Op.(fsm.AdmitNode); return ok }
