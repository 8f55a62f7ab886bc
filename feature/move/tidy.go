package move

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature/internal/idle"
	"github.com/palisade/palisade/feature/move/internal/cleanup"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// tidy deletes links and notes that are not needed any more. If deleting a link would lose the home segment of a network card, it saves
// that segment in the VM's state.HomeNote. It runs on the leader.
func (m *mover) tidy(ctx context.Context) error {
	commit := func(ops []fsm.Op) {
		if len(ops) == 0 {
			return
		}
		if err := m.commit(ctx, ops...); err != nil && ctx.Err() == nil {
			m.node.Log.Warn("a link or home that no VM needs stays for now", "err", err)
		}
	}
	pacer := idle.NewPacer(&m.node, idle.HasObjects(state.LinkKind.Name(), state.NoteKind.Name(), state.OfferKind.Name()))
	for swept := time.Now(); pacer.Tick(ctx, checkInterval); {
		all := state.Links(m.node.View())
		for i := range all {
			commit(cleanup.Link(&all[i], all, m.node.View(), m.node.Now()))
		}
		for o := range state.NoteKind.Objects(m.node.View()) {
			commit(cleanup.Note(o.ID, all, m.node.View(), m.node.Now()))
		}
		if time.Since(swept) < migrate.TidyInterval {
			continue
		}
		swept = time.Now()
		for o, stored := range state.OfferKind.All(m.node.View()) {
			if vm, known := m.node.View().VM(o.ID); !known || vm.Node != stored.Node && !state.Runs(vm) {
				commit([]fsm.Op{state.OfferKind.Delete(o.ID, o.Revision)})
			}
		}
	}
	return nil
}
