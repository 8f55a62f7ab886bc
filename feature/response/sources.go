package response

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/palisade/palisade/fsm"
)

// dropSources takes a step of kind sources. Its block is a filter, so the sources still reach other VMs: one can be a proxy or a CDN with
// the visitors of all VMs behind it. If no block is possible, the response gets the reason, and goes on with its next step.
func (w *worker) dropSources(ctx context.Context, id string, step int, sources []netip.Prefix, a *Response) error {
	if len(sources) == 0 {
		a.Why = "no sources: the addresses of all main sources may be forged, or can't be blocked"
		return nil
	}
	op := fsm.AddBlock{Target: fsm.Target{ToVM: a.VM}, Terms: fsm.Terms{From: &fsm.Senders{Prefixes: sources}}}
	refused, err := w.addBlock(ctx, id, step, op, a)
	if refused != nil {
		a.Why = fmt.Sprintf("no %s: %s", kindSources, refused)
	}
	return err
}

// liftSources returns the ops that lift the open blocks of a response's steps of kind sources.
func liftSources(view *fsm.View, a *Response) (ops []fsm.Op) {
	for _, id := range a.Blocks {
		if b, known := view.Block(id); known && b.IsFilter() && !b.State.Over() {
			ops = append(ops, fsm.LiftBlock{ID: id})
		}
	}
	return ops
}
