package enforcing

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Report returns the part of this node's report that is about its state and its kernel: log indexes, problems, and the receipts of the
// blocks in the query.
func (e *Enforcer) Report(ctx context.Context, q fsm.Query) fsm.Report {
	if q.WaitIndex != 0 {
		// A missed deadline is not a failure: the report has the index that the kernel has reached.
		_ = e.WaitEnforced(ctx, q.WaitIndex)
		if anyOnList(e.store.View(), q.Blocks) {
			_ = e.lists.WaitEnforced(ctx, q.WaitIndex)
		}
		e.awaitFeatures(ctx, q)
		e.awaitPage(ctx, q.Blocks)
	}
	view := e.store.View()
	rep := fsm.Report{At: time.Now(), Applied: view.Index(), Hash: view.Hash()}
	rep.EnforcedBlocks, rep.Problem = e.Standing()
	lists, problem := e.lists.Standing()
	rep.Enforced = min(rep.EnforcedBlocks, lists)
	if problem != "" && rep.Problem == "" {
		rep.Problem = "lists: " + problem
	}
	for _, r := range e.reconcilers {
		if problem := r.Problem(); problem != "" { // all of them, since an admin must know all that "palisade settle" would remove
			rep.Problem = strings.TrimPrefix(rep.Problem+"; "+problem, "; ")
		}
	}
	if err := e.store.Halted(); err != nil {
		rep.Problem = err.Error()
	}
	rep.Problem = cmp.Or(rep.Problem, e.drift.Pending())
	if len(q.Blocks) == 0 {
		return rep
	}
	rep.Blocks = make(map[string]fsm.BlockReport, min(len(q.Blocks), fsm.MaxQueryBlocks))
	passive := e.passive() // reads files
	for _, id := range q.Blocks[:min(len(q.Blocks), fsm.MaxQueryBlocks)] {
		if b, ok := view.Block(id); ok {
			rep.Blocks[id] = e.wholeReceipt(ctx, view, b, passive)
		}
	}
	return rep
}

// Receipt reports whether this node's kernel enforces a block, since when, and what it dropped. If the counters can't be read, the rest of
// the receipt is still valid.
func (e *Enforcer) Receipt(ctx context.Context, view *fsm.View, b *fsm.Block) fsm.BlockReport {
	return e.wholeReceipt(ctx, view, b, e.passive())
}

// wholeReceipt is Receipt for a caller that knows why this node is passive; "" if it is not.
func (e *Enforcer) wholeReceipt(ctx context.Context, view *fsm.View, b *fsm.Block, passive string) fsm.BlockReport {
	if passive != "" && b.State == fsm.BlockActive {
		return fsm.BlockReport{Open: passive}
	}
	if b.Target.List != "" {
		return e.lists.Receipt(view, b)
	}
	report, err := e.receipt(context.WithoutCancel(ctx), b)
	if err != nil {
		e.log.Warn("can't read the counters of a block", "block", b.ID, "err", err)
	}
	for _, r := range e.reconcilers {
		if r.enforces(b) {
			r.complete(ctx, b, &report)
		}
	}
	if list, _, named := view.List(b.SenderList()); named && b.State == fsm.BlockActive {
		report.Enforced = report.Enforced && report.Index >= list.Revision
	}
	return report
}

// awaitFeatures waits for the tables of features, if these have the rules of a block in the query.
func (e *Enforcer) awaitFeatures(ctx context.Context, q fsm.Query) {
	view := e.store.View()
	for _, r := range e.reconcilers {
		var blocks []*fsm.Block
		for _, id := range q.Blocks {
			if b, known := view.Block(id); known && r.enforces(b) {
				blocks = append(blocks, b)
			}
		}
		if len(blocks) > 0 {
			r.awaitBlocks(ctx, blocks, q.WaitIndex)
		}
	}
}
