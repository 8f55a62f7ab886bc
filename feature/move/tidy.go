package move

import (
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

// idleTime is how long a link stays after its VM has left the away node, or if the VM never came. Frames that are on their way still
// arrive, and a VM that returns at once finds its link.
const idleTime = 30 * time.Second

// deletable reports whether a link can be deleted.
func deletable(l *numbered, view *fsm.View, now time.Time) bool {
	if now.Sub(l.changed) < idleTime {
		return false
	}
	vm, known := view.VM(l.VM)
	away, member := view.Node(l.Away.Node)
	if !known || vm.State == fsm.VMGone || !member || away.State == fsm.NodeRetired {
		return true
	}
	if vm.Node == l.Away.Node || vm.Destination == l.Away.Node {
		return false
	}
	return vm.Migration == nil || now.Sub(vm.Migration.ChangedAt) >= idleTime
}

// tidy deletes links that are not needed any more. It runs on the leader.
func (m *mover) tidy(ctx context.Context) error {
	for loop.Sleep(ctx, checkInterval) {
		view, now := m.node.View(), m.node.Now()
		for _, l := range stored(view) {
			if !deletable(&l, view, now) {
				continue
			}
			if err := m.remove(ctx, &l); err != nil {
				m.node.Log.Warn("a link that no VM needs stays for now", "link", l.number, "err", err)
				continue
			}
			m.node.Log.Info("removed a link that no VM needs", "link", l.number, "vm", l.VM)
		}
	}
	return nil
}

// remove deletes a link from the replicated state, unless it was renewed.
func (m *mover) remove(ctx context.Context, l *numbered) error {
	res, err := m.node.Propose(ctx,
		fsm.Command{Actor: "node:" + m.node.ID, Op: fsm.DeleteObject{Kind: Object, ID: l.id(), IfRevision: l.revision}})
	if res.Err != nil && res.Err.Code == fsm.CodeNotFound {
		return err
	}
	return errors.Join(err, refusal(res.Err))
}
