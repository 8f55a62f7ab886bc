package allvms

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
)

// ender deletes an exception when its time is up, its block has ended, or its VM was sold. It runs on the leader.
type ender struct{ node feature.Node }

// Run works until ctx ends.
func (e *ender) Run(ctx context.Context) error {
	const retry = time.Second
	some := false // there are exceptions
	wait := e.node.Waiter(func(ev *fsm.Event) bool {
		ofException := ev.Object != nil && ev.Object.Kind == fsm.ObjectException
		return ofException || ev.Block != nil && ev.Block.Target.AllVMs || some && ev.VM != nil
	})
	for ctx.Err() == nil {
		view := e.node.View()
		all := view.Exceptions()
		some = len(all) > 0
		ops, next := over(view, all, e.node.Now())
		if len(ops) > 0 {
			if _, err := e.node.Commit(ctx, "node:"+e.node.ID, ops[:min(len(ops), fsm.MaxBatchOps)]...); err != nil && ctx.Err() == nil {
				e.node.Log.Warn("exceptions that are over are not removed; trying again", "err", err)
			}
			next = retry
		}
		wait(ctx, next)
	}
	return nil
}

// over returns the ops that delete obsolete exceptions and objectForSale objects, and the time until the next exception ends.
func over(view *fsm.View, all []fsm.Exception, now time.Time) (ops []fsm.Op, next time.Duration) {
	next = time.Hour
	ended := func(block string) bool {
		b, known := view.Block(block)
		return !known || b.State.Over()
	}
	for _, e := range all {
		vm, known := view.VM(e.VM)
		sold := e.VM != "" && (!known || vm.Owner != e.Owner)
		switch {
		case ended(e.Block), sold, !e.EndsAt.IsZero() && !e.EndsAt.After(now):
			ops = append(ops, shared.Exceptions.Delete(e.ID, 0))
		case !e.EndsAt.IsZero():
			next = min(next, e.EndsAt.Sub(now))
		}
	}
	for o := range shared.ExceptionsForSale.Objects(view) {
		if ended(o.ID) {
			ops = append(ops, shared.ExceptionsForSale.Delete(o.ID, 0))
		}
	}
	return ops, next
}
