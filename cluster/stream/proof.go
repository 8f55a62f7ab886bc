package stream

import (
	"context"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/internal/util/loop"
)

// prover asks the leader, through the upstreams, for its present commit index. The stream itself is not enough: if this node is too slow,
// heartbeats wait behind entries.
type prover struct {
	*NonVoter
	asked time.Time // when this node last asked for a proof that it got
	last  uint64    // this node's log index at that time
}

// proofTime is the timeout of one question for a proof.
const proofTime = 2 * time.Second

// unproven is the number of entries that may arrive before a new proof is needed. The few entries of an idle fleet rarely reach it.
const unproven = 16

// due reports whether a proof is needed: after each silence, now and then while entries arrive, and if no heartbeat arrived in time.
func (p *prover) due(k *Leader) bool {
	limit := p.opts.Heartbeat
	switch {
	case !k.Attached:
		return false
	case k.Proof == 0:
		return k.Fresh(limit)
	case time.Since(p.asked) > 2*limit && p.Index() >= p.last+unproven:
		return true
	default:
		return !k.Fresh(limit/2) && time.Since(p.asked) > limit/2
	}
}

// prove asks for a proof whenever one is due, until ctx ends.
func (f *NonVoter) prove(ctx context.Context) {
	p := &prover{NonVoter: f}
	pause := loop.Backoff{First: searchFirst, Longest: searchMost}
	for {
		k := f.view.now()
		if p.due(&k) {
			begin, last := time.Now(), f.Index()
			call, cancel := context.WithTimeout(ctx, f.opts.Distance.Call(proofTime))
			resp, err := peer.ReadIndex.Call(call, f.opts.Caller, k.Upstream(), &peerpb.ReadIndexRequest{Hops: maxHops})
			cancel()
			if err == nil {
				f.view.prove(resp.GetIndex(), k.gap, resp.GetLeader(), begin)
				p.asked, p.last = begin, last
				pause.Reset()
				continue
			}
			if !loop.Sleep(ctx, loop.Jitter(pause.Next())) {
				return
			}
			continue
		}
		// The next proof is due when the contact is half as old as it may get, so that the answer has time to come.
		due := max(f.opts.Heartbeat/2-time.Since(k.Contact), f.opts.Heartbeat/8)
		select {
		case <-k.changed:
		case <-time.After(due):
		case <-ctx.Done():
			return
		}
	}
}
