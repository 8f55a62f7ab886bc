package move

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/idle"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/fsm"
)

// idleTime is how long a link stays after its VM has left the away node, or if the VM never came. Frames that are on their way still
// arrive, and a VM that returns at once finds its link.
const idleTime = 30 * time.Second

// deletable reports whether a link can be deleted.
func deletable(l *storedLink, view *fsm.View, now time.Time) bool {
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
	return (vm.Migration == nil || now.Sub(vm.Migration.ChangedAt) >= idleTime) && !clientsMayCome(l, vm, view, now)
}

// clientsMayCome reports whether DNS may still send clients to the link's second address, although the VM has left the link's away node.
func clientsMayCome(l *storedLink, vm *fsm.VM, view *fsm.View, now time.Time) bool {
	const lifetime = recordTTL*time.Second + idleTime
	o, moved := view.Object(migrate.Object, vm.ID)
	if l.Second == nil || !moved || !runs(vm) {
		return false
	}
	move, _ := feature.ReadObject[migrate.Move](o) // it changes when the DNS name has changed
	return move.Second == l.Second.Address || now.Sub(o.ChangedAt) < lifetime ||
		vm.Migration != nil && now.Sub(vm.Migration.ChangedAt) < lifetime
}

func runs(vm *fsm.VM) bool { return vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating }

// tidy deletes links and notes that are not needed any more. If deleting a link would lose the home segment of a network card, it saves
// that segment in the VM's homeNote. It runs on the leader.
func (m *mover) tidy(ctx context.Context) error {
	commit := func(ops []fsm.Op) {
		if len(ops) == 0 {
			return
		}
		if err := m.commit(ctx, ops...); err != nil && ctx.Err() == nil {
			m.node.Log.Warn("a link or home that no VM needs stays for now", "err", err)
		}
	}
	pacer := idle.NewPacer(&m.node, idle.HasObjects(Object, objectHome, objectOffer))
	for swept := time.Now(); pacer.Tick(ctx, checkInterval); {
		all := stored(m.node.View())
		for i := range all {
			commit(tidyLink(&all[i], all, m.node.View(), m.node.Now()))
		}
		for o := range m.node.View().Objects(objectHome) {
			commit(tidyNote(o.ID, all, m.node.View(), m.node.Now()))
		}
		if time.Since(swept) < migrate.TidyInterval {
			continue
		}
		swept = time.Now()
		for o, stored := range feature.Objects[offers](m.node.View(), objectOffer) {
			if vm, known := m.node.View().VM(o.ID); !known || vm.Node != stored.Node && !runs(vm) {
				commit([]fsm.Op{fsm.DeleteObject{Kind: objectOffer, ID: o.ID, IfRevision: o.Revision}})
			}
		}
	}
	return nil
}

// tidyLink returns the changes that a link needs.
func tidyLink(l *storedLink, all []storedLink, view *fsm.View, now time.Time) []fsm.Op {
	remove := []fsm.Op{fsm.DeleteObject{Kind: Object, ID: l.id(), IfRevision: l.revision}}
	vm, known := view.VM(l.VM)
	left := *l
	left.MACs = cardsInForce(view, l)
	if len(left.MACs) == 0 {
		if known && vm.Node == l.Away.Node || deletable(l, view, now) {
			return remove
		}
		return nil
	}
	replaced := slices.ContainsFunc(all, func(o storedLink) bool {
		return o.number != l.number && o.VM == l.VM && shareMACs(l, &o) && o.Since.After(l.Since)
	})
	if inherited, found := inherit(view, &left.Link); found && !replaced {
		return append(remove, keepOp(view, &inherited))
	}
	switch {
	case !deletable(l, view, now) && len(left.MACs) < len(l.MACs):
		return []fsm.Op{feature.PutObject(Object, l.id(), left.Link, l.revision)}
	case !deletable(l, view, now):
		return nil
	case known && !replaced && needsKeeping(&left, all, vm, view):
		return append(remove, keepOp(view, &left.Link))
	}
	return remove
}

// needsKeeping reports whether the cards of a link that is deleted would be left without a home.
func needsKeeping(l *storedLink, all []storedLink, vm *fsm.VM, view *fsm.View) bool {
	note, _ := noteOf(view, vm.ID)
	connected := slices.ContainsFunc(all, func(o storedLink) bool {
		return o.number != l.number && o.VM == l.VM && shareMACs(l, &o) && o.Away.Node == vm.Node && vm.State != fsm.VMGone
	})
	return !connected && !l.leadsHome(vm.Node) && (vm.Node == l.Away.Node || !note.Settled.is(stayOf(vm)))
}

func keepOp(view *fsm.View, l *Link) fsm.Op {
	note, revision := noteOf(view, l.VM)
	note.keep(*l)
	return feature.PutObject(objectHome, l.VM, note, revision)
}

// tidyNote returns the changes that the note about a VM needs.
func tidyNote(id string, all []storedLink, view *fsm.View, now time.Time) []fsm.Op {
	o, found := view.Object(objectHome, id)
	if !found {
		return nil
	}
	note, _ := feature.ReadObject[homeNote](o)
	for _, kept := range note.Kept {
		inherited, found := inherit(view, &kept)
		if !found {
			continue
		}
		if note.forget(kept.MACs...); inherited.VM == id {
			note.keep(inherited)
			return []fsm.Op{feature.PutObject(objectHome, id, note, o.Revision)}
		}
		return []fsm.Op{feature.PutObject(objectHome, id, note, o.Revision), keepOp(view, &inherited)}
	}
	_, known := view.VM(id)
	ends := slices.ContainsFunc(note.Ended, func(e ending) bool {
		return slices.ContainsFunc(all, func(l storedLink) bool { return l.number == e.Link })
	})
	if now.Sub(o.ChangedAt) < recent || known && (len(note.Kept) > 0 || ends) {
		return nil
	}
	return []fsm.Op{fsm.DeleteObject{Kind: objectHome, ID: id, IfRevision: o.Revision}}
}

// remove deletes a link from the replicated state, unless it was renewed.
func (m *mover) remove(ctx context.Context, l *storedLink) error {
	res, err := m.node.Propose(ctx,
		fsm.Command{Actor: "node:" + m.node.ID, Op: fsm.DeleteObject{Kind: Object, ID: l.id(), IfRevision: l.revision}})
	if res.Err != nil && res.Err.Code == fsm.CodeNotFound {
		return err
	}
	return errors.Join(err, refusal(res.Err))
}
