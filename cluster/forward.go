package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
)

const (
	// maxForwards is the largest number of calls with proposals that are under way to one leader. Proposals that arrive meanwhile share the
	// next call. So under load, many proposals cost one round trip, while a single one is sent at once.
	maxForwards = 2
	// maxBundle and maxBundleBytes limit the proposals in one call.
	maxBundle      = 256
	maxBundleBytes = 1 << 20
)

// forwarder sends this node's proposals to one peer.
type forwarder struct {
	peer    string
	propose func(ctx context.Context, id string, req *peerpb.ProposeRequest) (*peerpb.ProposeResponse, error)
	ctx     context.Context //nolint:containedctx // of the cluster: a call outlives the proposal that began it
	running *tally

	mu    sync.Mutex
	queue []*forwarded
	calls int
}

type forwarded struct {
	data     []byte
	deadline time.Time
	sent     bool // guarded by forwarder.mu
	done     chan outcome
}

// forwarder returns the forwarder to a member, nil for other nodes.
func (c *Cluster) forwarder(id string) *forwarder {
	if _, ok := c.dir.Peer(id); !ok {
		return nil
	}
	c.forwardMu.Lock()
	defer c.forwardMu.Unlock()
	f := c.forwarders[id]
	if f == nil {
		propose := func(ctx context.Context, id string, req *peerpb.ProposeRequest) (*peerpb.ProposeResponse, error) {
			resp, err := peer.Propose.Call(ctx, c.rpc, id, req)
			if err != nil {
				c.prober.requested.Store(true)
			}
			return resp, err
		}
		f = &forwarder{peer: id, propose: propose, ctx: c.callCtx, running: &c.calls}
		c.forwarders[id] = f
	}
	return f
}

// do forwards one encoded command and waits for its outcome.
func (f *forwarder) do(ctx context.Context, data []byte) outcome {
	p := &forwarded{data: data, done: make(chan outcome, 1)}
	p.deadline, _ = ctx.Deadline() // Propose has set one
	f.mu.Lock()
	f.queue = append(f.queue, p)
	f.kick() //nolint:contextcheck // a call outlives the proposal that began it
	f.mu.Unlock()
	select {
	case o := <-p.done:
		return o
	case <-ctx.Done():
		return f.giveUp(ctx, p)
	}
}

// giveUp removes a proposal from the queue if it has not been sent yet.
func (f *forwarder) giveUp(ctx context.Context, p *forwarded) outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.sent {
		return failed(unknown, fmt.Errorf("sent to %s, no answer: %w", f.peer, context.Cause(ctx)))
	}
	f.queue = slices.DeleteFunc(f.queue, func(q *forwarded) bool { return q == p })
	return failed(notAppended, context.Cause(ctx))
}

// kick starts a call with the queued proposals, if another call is allowed. The caller holds mu.
func (f *forwarder) kick() {
	for len(f.queue) > 0 && f.calls < maxForwards {
		n, size := 0, 0
		for n < len(f.queue) && n < maxBundle && (n == 0 || size+len(f.queue[n].data) <= maxBundleBytes) {
			size += len(f.queue[n].data)
			f.queue[n].sent = true
			n++
		}
		bundle := slices.Clone(f.queue[:n])
		f.queue = slices.Delete(f.queue, 0, n)
		f.calls++
		call := func() {
			f.send(bundle)
			f.mu.Lock()
			f.calls--
			f.kick()
			f.mu.Unlock()
		}
		if !f.running.start(call) { // the node has stopped, so the call fails at once, and tells the proposals that
			go call()
		}
	}
}

func (f *forwarder) send(bundle []*forwarded) {
	req := &peerpb.ProposeRequest{Commands: make([][]byte, len(bundle))}
	var last time.Time
	for i, p := range bundle {
		req.Commands[i] = p.data
		if p.deadline.After(last) {
			last = p.deadline
		}
	}
	ctx, cancel := context.WithDeadline(f.ctx, last)
	defer cancel()
	resp, err := f.propose(ctx, f.peer, req)
	if err == nil && len(resp.GetOutcomes()) != len(bundle) {
		err = fmt.Errorf("%d outcomes for %d commands", len(resp.GetOutcomes()), len(bundle))
	}
	for i, p := range bundle {
		switch {
		case errors.Is(err, peer.ErrNotSent), errors.Is(err, fsm.ErrUnavailable):
			p.done <- failed(notAppended, err)
		case err != nil:
			p.done <- failed(unknown, err)
		default:
			p.done <- decodeOutcome(resp.GetOutcomes()[i])
		}
	}
}
