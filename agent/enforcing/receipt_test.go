package enforcing

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// receipt is receipts for one block.
func (e *Enforcer) receipt(ctx context.Context, b *fsm.Block) (fsm.BlockReport, error) {
	all, err := e.receipts(ctx, []*fsm.Block{b})
	return all[0], err
}

type queriesKey struct{}

// queryCounter counts the queries for counters whose context has a queriesKey.
type queryCounter struct{ Kernel }

func (k queryCounter) Counters(ctx context.Context, elements []enforce.Element) (counters, error) {
	if n, counted := ctx.Value(queriesKey{}).(*atomic.Int32); counted {
		n.Add(1)
	}
	return k.Kernel.Counters(ctx, elements)
}

func TestReceiptsShareAQueryButNotTheirCounters(t *testing.T) {
	b := newBench(t, 0)
	b.enforcer.kernel = queryCounter{b.kernel}
	b.run()
	close(b.caughtUp)
	var ids []string
	for i := range 2 * receiptsAtOnce {
		ids = append(ids, b.block(fmt.Sprintf("198.51.100.%d/32", i)).ID)
	}
	b.waitEnforced(b.index)
	var queries atomic.Int32
	ctx, view, got := context.WithValue(t.Context(), queriesKey{}, &queries), b.store.View(), map[string]fsm.BlockReport{}
	var blocks []*fsm.Block
	for _, id := range ids {
		block, _ := view.Block(id)
		blocks = append(blocks, block)
	}
	b.enforcer.addReceipts(ctx, got, view, blocks, "")
	for _, id := range ids {
		if r := got[id]; !r.Enforced || r.Packets != 1 {
			t.Errorf("block %s has the receipt %+v, want one with 1 packet", id, r)
		}
	}
	if queries.Load() != 1 {
		t.Errorf("the kernel was asked %d times, want once", queries.Load())
	}
}
