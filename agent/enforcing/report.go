package enforcing

import (
	"cmp"
	"context"
	"slices"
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
	var blocks []*fsm.Block
	for _, id := range q.Blocks[:min(len(q.Blocks), fsm.MaxQueryBlocks)] {
		if b, ok := view.Block(id); ok {
			blocks = append(blocks, b)
		}
	}
	passive := e.passive() // reads files
	for some := range slices.Chunk(blocks, receiptsAtOnce) {
		e.addReceipts(ctx, rep.Blocks, view, some, passive)
	}
	return rep
}

// receiptsAtOnce limits one query for counters, because new blocks wait for it.
const receiptsAtOnce = 32

// Receipt reports whether this node's kernel enforces a block, since when, and what it dropped. If the counters can't be read, the rest of
// the receipt is still valid.
func (e *Enforcer) Receipt(ctx context.Context, view *fsm.View, b *fsm.Block) fsm.BlockReport {
	one := map[string]fsm.BlockReport{}
	e.addReceipts(ctx, one, view, []*fsm.Block{b}, e.passive())
	return one[b.ID]
}

// addReceipts adds the receipts of blocks by their ids. passive says why this node is passive; "" if it is not.
func (e *Enforcer) addReceipts(ctx context.Context, to map[string]fsm.BlockReport, view *fsm.View, blocks []*fsm.Block, passive string) {
	var others []*fsm.Block
	for _, b := range blocks {
		switch {
		case passive != "" && b.State == fsm.BlockActive:
			to[b.ID] = fsm.BlockReport{Open: passive}
		case b.Target.List != "":
			to[b.ID] = e.lists.Receipt(view, b)
		default:
			others = append(others, b)
		}
	}
	reports, err := e.receipts(context.WithoutCancel(ctx), others)
	if err != nil {
		e.log.Warn("can't read the counters of blocks", "first", others[0].ID, "blocks", len(others), "err", err)
	}
	for i, b := range others {
		report := &reports[i]
		for _, r := range e.reconcilers {
			if r.enforces(b) {
				r.complete(ctx, b, report)
			}
		}
		if list, _, named := view.List(b.SenderList()); named && b.State == fsm.BlockActive {
			report.Enforced = report.Enforced && report.Index >= list.Revision
		}
		to[b.ID] = *report
	}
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
