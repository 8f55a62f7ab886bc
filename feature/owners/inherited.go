package owners

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/text"
)

// inheritedBlocks finds blocks on addresses that have gone to another customer since the block was added. It runs on the leader.
type inheritedBlocks struct {
	node   *feature.Node
	reader *tenancy.Reader
	found  atomic.Value // string
}

func (i *inheritedBlocks) problem(time.Time) string {
	found, _ := i.found.Load().(string)
	return found
}

func (i *inheritedBlocks) run(ctx context.Context) error {
	defer i.found.Store("")
	var blocks addressBlocks
	return reconcile.Loop{
		Node: i.node, Kinds: []string{tenancy.Object, fsm.ObjectNetwork},
		Events: func(e *fsm.Event) bool { // a new block can't be inherited yet, but one that returns by an undo can
			return e.Block != nil && e.Block.Target.Prefix.IsValid() && (e.Block.Override != nil || i.problem(e.Time) != "")
		},
		Pause: 2 * time.Second, // each round reads all VMs
		Reconcile: func(context.Context) (time.Duration, error) {
			view := blocks.update(i.node)
			i.found.Store(text.FirstFew(findInherited(view, i.reader.Read(view), &blocks), 3, "; "))
			return reconcile.Idle, nil
		},
	}.Run(ctx)
}

// findInherited describes each block that applies to a later holder of its address.
func findInherited(view *fsm.View, history *tenancy.History, blocks *addressBlocks) []string {
	found := map[string]bool{}
	for _, changes := range history.All() {
		current := &changes[len(changes)-1]
		for _, address := range current.Addresses {
			for _, b := range blocks.on(view, address) {
				if vm, known := view.VM(current.VM); known && vm.FormerOwnerOf(b) != "" { // vm_changed_client asks about it
					continue
				}
				if earlier, ok := earlierHolder(view, history, b, current); ok && !b.Excepts(fsm.Target{Prefix: address}) {
					found[fmt.Sprintf("block %s on %s dates from %s, but now applies to %s", b.ID, b.Target, earlier, holder(current))] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// earlierHolder returns the customer for whom a block was added, unless that is the current holder of its address.
func earlierHolder(view *fsm.View, history *tenancy.History, b *fsm.Block, current *tenancy.Change) (_ fsm.Holder, found bool) {
	isCurrent := func(h fsm.Holder) bool {
		if h.Account != "" {
			return h.Account == current.Owner
		}
		return h.VM == current.VM && h.Life == current.Life
	}
	if b.Holder != nil {
		return *b.Holder, !isCurrent(*b.Holder)
	}
	if !current.At.After(b.CreatedAt) || view.Private(b.Target.Prefix) || !isCustomerSized(b.Target.Prefix, current.Addresses) {
		return fsm.Holder{}, false
	}
	var earlier fsm.Holder
	for _, p := range history.Had(b.Target.Prefix) { // the latest first
		switch h := holderDuring(history, &p); {
		case p.At.After(b.CreatedAt) && !p.Earlier:
		case isCurrent(h) && (!found || p.Includes(b.CreatedAt)):
			return h, false
		case p.Until.IsZero():
			return h, false // a shared network, in which that customer still is
		case !found:
			earlier, found = h, true
		}
	}
	return earlier, found
}

// holderDuring returns the customer of a period. A VM without an owner counts for the next one that it got.
func holderDuring(history *tenancy.History, p *tenancy.Period) fsm.Holder {
	for _, later := range history.Periods(p.VM) {
		if later.Index >= p.Index && later.Life == p.Life && later.Owner != "" {
			return holder(&later.Change)
		}
	}
	return holder(&p.Change)
}

// isCustomerSized reports whether a prefix is no more than what one customer gets. A block on a wider network is meant for all in it.
func isCustomerSized(p netip.Prefix, held []netip.Prefix) bool {
	return p.Bits() >= 64 || slices.ContainsFunc(held, func(a netip.Prefix) bool { return a.Overlaps(p) && a.Bits() <= p.Bits() })
}

func holder(c *tenancy.Change) fsm.Holder {
	return fsm.Holder{Account: c.Owner, VM: c.VM, Life: c.Life}
}
