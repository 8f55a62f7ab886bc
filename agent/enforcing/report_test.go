package enforcing

import (
	"context"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestAReportCoversLists: the node's enforced index and the receipts of blocks on lists wait for the tables of lists. The receipts of other
// blocks do not.
func TestAReportCoversLists(t *testing.T) {
	b := newListBench(t, 0)
	b.enforcer.lists = b.lists
	close(b.caughtUp)
	gate := make(chan struct{})
	b.bench.run()
	b.run()
	b.protect()
	b.put("drop", "192.0.2.0/24")
	before := b.index
	b.enforced(before)
	b.kernel.set(func() { b.kernel.gate = gate })
	on := b.blockList("drop")
	plain := b.block("203.0.113.9/32")
	ask := func(q fsm.Query) fsm.Report {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
		defer cancel()
		return b.enforcer.Report(ctx, q)
	}
	got := ask(fsm.Query{WaitIndex: b.index, Blocks: []string{plain.ID}})
	if got.EnforcedBlocks != b.index || got.Enforced != before || !got.Blocks[plain.ID].Enforced {
		t.Errorf("while a list loads: %+v", got)
	}
	if got := ask(fsm.Query{Blocks: []string{on.ID}}); got.Blocks[on.ID].Enforced {
		t.Errorf("the block on the list has a receipt: %+v", got)
	}
	b.kernel.set(func() { b.kernel.gate = nil })
	close(gate)
	if got := ask(fsm.Query{WaitIndex: b.index, Blocks: []string{on.ID}}); got.Enforced != b.index || !got.Blocks[on.ID].Enforced {
		t.Errorf("afterwards: %+v", got)
	}
}
