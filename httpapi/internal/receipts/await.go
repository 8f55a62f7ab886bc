package receipts

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Await collects receipts for the blocks, and returns one reply per member. It waits until the live members confirm all blocks, or until
// the deadline. A member must reach the given log index to confirm; 0 accepts any.
func (t *Tracker) Await(ctx context.Context, index uint64, blocks []*fsm.Block, deadline time.Time) []*Reply {
	q := fsm.Query{WaitIndex: index}
	for _, b := range blocks {
		q.Blocks = append(q.Blocks, b.ID)
	}
	confirmsAll := func(r *fsm.Report) bool {
		return !slices.ContainsFunc(blocks, func(b *fsm.Block) bool { _, ok := Confirms(r, b); return !ok })
	}
	return t.Gather(ctx, t.opts.Backend.Members(), q, time.Until(deadline), confirmsAll)
}

// Within returns the deadline of a request that waits for the given time.
func Within(wait time.Duration) time.Time { return time.Now().Add(wait) }
