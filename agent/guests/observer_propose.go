package guests

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// followView wakes settle when the state changes for a VM that concerns this node.
func (o *Observer) followView(ctx context.Context, w *fsm.Watcher) {
	for {
		_, events, err := w.Next(ctx)
		if err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return
		}
		o.mu.Lock()
		if err != nil {
			o.dirty = nil
		}
		ours := err != nil
		if o.known && (err != nil || slices.ContainsFunc(events, o.review.outdatedBy)) {
			o.overlay()
			ours = true
		}
		for _, e := range events {
			if e.Type == fsm.EventFleetUpgraded { // the new format may store more of each VM
				o.dirty, ours = nil, true
			}
			if e.VM != nil && o.concerns(e.VM) {
				o.touch(e.VM.ID)
				ours = true
			}
			if ids := o.concernedBy(e); len(ids) > 0 {
				o.touch(ids...)
				ours = true
			}
		}
		o.mu.Unlock()
		if ours {
			loop.Wake(o.wake)
		}
	}
}

// concerns reports whether a VM is on this node, or the state shows it on this node or migrating to or from it. The caller holds mu.
func (o *Observer) concerns(vm *fsm.VM) bool {
	_, here := findVM(o.vms, vm.ID)
	return here || vm.Node == o.node || vm.Destination == o.node || leftFrom(vm, o.node)
}

// touch marks VMs to be compared with the state again. The caller holds mu.
func (o *Observer) touch(ids ...string) {
	for _, id := range ids {
		if o.dirty != nil {
			o.dirty[id] = struct{}{}
		}
	}
}

// differing returns the ids of the VMs that differ between two reports. Both must be sorted by id.
func differing(a, b []inventory.VM) (ids []string) {
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].ID < b[0].ID:
			ids, a = append(ids, a[0].ID), a[1:]
		case len(a) == 0 || b[0].ID < a[0].ID:
			ids, b = append(ids, b[0].ID), b[1:]
		default:
			if !inventory.Equal(a[:1], b[:1]) {
				ids = append(ids, b[0].ID)
			}
			a, b = a[1:], b[1:]
		}
	}
	return ids
}

// settle proposes changes until the state agrees with the report. It waits until the state is current, because proposals from an old state
// have a stale epoch.
func (o *Observer) settle(ctx context.Context) {
	select {
	case <-o.caughtUp:
	case <-ctx.Done():
		return
	}
	retry, due, look := time.NewTimer(0), time.NewTimer(time.Hour), time.NewTicker(lookForSilent)
	defer retry.Stop()
	defer due.Stop()
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.wake:
		case <-retry.C:
		case <-due.C:
		case <-look.C:
		}
		if at := o.upkeep(time.Now()); !at.IsZero() {
			due.Reset(time.Until(at))
		}
		if err := o.proposeOnce(ctx); err != nil && ctx.Err() == nil {
			pause := retryObserve
			if refused := (*fsm.Error)(nil); errors.As(err, &refused) {
				pause = retryRefused
			}
			o.mu.Lock()
			o.dirty = nil
			o.mu.Unlock()
			o.log.Warn("the registry does not have all VMs of this node yet; trying again", "after", pause, "err", err)
			retry.Reset(pause)
		}
	}
}

func (o *Observer) proposeOnce(ctx context.Context) error {
	o.mu.Lock()
	view, reported := o.store.View(), o.known
	ops := o.withJoinHarm(view, o.decide(view, time.Now()))
	o.mu.Unlock()
	var refused []error // a refusal of one VM must not prevent the others
	for chunk := range slices.Chunk(ops, observeBatch) {
		var op fsm.Op = fsm.Batch{Ops: chunk}
		if len(chunk) == 1 {
			op = chunk[0]
		}
		res, err := o.propose(ctx, fsm.Command{Actor: "node:" + o.node, Op: op})
		if err != nil {
			return err
		}
		o.forgetDeletions(chunk, res)
		for _, r := range append(slices.Clone(res.Items), res) {
			// A stale observation was overtaken by a newer one, which will wake settle again.
			if r.Err != nil && r.Err.Code != fsm.CodeStale {
				refused = append(refused, r.Err)
			}
		}
	}
	o.mu.Lock()
	o.introduced = reported
	o.mu.Unlock()
	return errors.Join(refused...)
}
