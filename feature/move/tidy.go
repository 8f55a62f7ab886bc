package move

import (
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/cleanup"
	"github.com/palisade/palisade/feature/move/internal/state"
)

// runTidy calls tidy every checkInterval while this node is the leader.
func (m *mover) runTidy(ctx context.Context) error {
	return reconcile.Loop{Node: &m.node, Every: checkInterval, While: hasHomes, Reconcile: func(ctx context.Context) (time.Duration, error) {
		return reconcile.Idle, m.tidy(ctx, state.Links(m.node.View()))
	}}.Run(ctx)
}

// tidy deletes links and notes that are not needed any more. If deleting a link would lose the home segment of a NIC, it saves
// that segment in the VM's state.HomeNote.
func (m *mover) tidy(ctx context.Context, all []state.StoredLink) (failed error) {
	for i := range all {
		if ops := cleanup.Link(&all[i], all, m.node.View(), m.node.Now()); len(ops) > 0 {
			_, err := m.node.Commit(ctx, m.actor(), ops...)
			failed = errors.Join(failed, err)
		}
	}
	for o := range state.NoteKind.Objects(m.node.View()) {
		if ops := cleanup.Note(o.ID, all, m.node.View(), m.node.Now()); len(ops) > 0 {
			_, err := m.node.Commit(ctx, m.actor(), ops...)
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// tidyOffers deletes the offers of VMs that are removed, or stopped on another node. It runs on the leader.
func (m *mover) tidyOffers(ctx context.Context) (next time.Duration, failed error) {
	for o, offers := range state.OfferKind.All(m.node.View()) {
		if vm, known := m.node.View().VM(o.ID); !known || vm.Node != offers.Node && !state.Runs(vm) {
			_, err := m.node.Commit(ctx, m.actor(), state.OfferKind.Delete(o.ID, o.Revision))
			failed = errors.Join(failed, err)
		}
	}
	return reconcile.Idle, failed
}
