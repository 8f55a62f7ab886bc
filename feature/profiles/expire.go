package profiles

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// keepUnused is how long a profile outlives the account's last VM, app and service. Abuse reports can arrive weeks late.
const keepUnused = 30 * 24 * time.Hour

// expire schedules the erasure of unused profiles, cancels it for customers who have returned, and erases those that are due.
func expire(ctx context.Context, n *feature.Node) (time.Duration, error) {
	view, now := n.View(), n.Now()
	var ops []fsm.Op
	for o, p := range kindProfile.All(view) {
		used, scheduled := inUse(view, p.Account), !p.EraseAt.IsZero()
		p.Changed = []string{"erase_at"}
		switch {
		case used && scheduled:
			p.EraseAt = time.Time{}
			ops = append(ops, kindProfile.Put(o.ID, p, o))
		case used:
		case !scheduled:
			p.EraseAt = now.Add(keepUnused).UTC().Truncate(time.Second)
			ops = append(ops, kindProfile.Put(o.ID, p, o))
		case now.After(p.EraseAt):
			ops = append(ops, kindProfile.Delete(o.ID, o.Revision))
		}
	}
	for batch := range slices.Chunk(ops, batchSize) {
		if _, err := n.Commit(ctx, "node:"+n.ID, batch...); err != nil {
			return reconcile.Idle, err
		}
	}
	return reconcile.Idle, nil
}

func ownsVM(view *fsm.View, account string) bool {
	for vm := range view.VMsOf(account) {
		if vm.State != fsm.VMGone {
			return true
		}
	}
	return false
}

func inUse(view *fsm.View, account string) bool {
	if ownsVM(view, account) {
		return true
	}
	for range shared.Apps.OfAccount(view, account) {
		return true
	}
	return len(syncstate.SystemsBilling(view, account)) > 0
}
