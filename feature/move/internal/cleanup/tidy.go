// Package cleanup decides which links and kept homes the leader deletes, and which VM inherits a home.
package cleanup

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// deletable reports whether a link can be deleted.
func deletable(l *state.StoredLink, view *fsm.View, now time.Time) bool {
	if now.Sub(l.Changed) < state.IdleTime {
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
	return (vm.Migration == nil || now.Sub(vm.Migration.ChangedAt) >= state.IdleTime) && !clientsMayCome(l, vm, view, now)
}

// clientsMayCome reports whether DNS may still send clients to the link's second address, although the VM has left the link's away node.
func clientsMayCome(l *state.StoredLink, vm *fsm.VM, view *fsm.View, now time.Time) bool {
	const lifetime = state.RecordTTL*time.Second + state.IdleTime
	o, moved := migrate.Moves.Object(view, vm.ID)
	if l.Second == nil || !moved || !state.Runs(vm) {
		return false
	}
	move, _ := migrate.Moves.Decode(o) // it changes when the DNS name has changed
	return move.Second == l.Second.Address || now.Sub(o.ChangedAt) < lifetime ||
		vm.Migration != nil && now.Sub(vm.Migration.ChangedAt) < lifetime
}

// Link returns the changes that a link needs.
func Link(l *state.StoredLink, all []state.StoredLink, view *fsm.View, now time.Time) []fsm.Op {
	remove := []fsm.Op{l.Delete()}
	vm, known := view.VM(l.VM)
	left := *l
	left.MACs = state.NICsInForce(view, l)
	if len(left.MACs) == 0 {
		if known && vm.Node == l.Away.Node || deletable(l, view, now) {
			return remove
		}
		return nil
	}
	replaced := slices.ContainsFunc(all, func(o state.StoredLink) bool {
		return o.Number != l.Number && o.VM == l.VM && state.ShareMACs(l, &o) && o.Since.After(l.Since)
	})
	if inherited, found := inherit(view, &left.Link); found && !replaced {
		return append(remove, keepOp(view, &inherited))
	}
	switch {
	case !deletable(l, view, now) && len(left.MACs) < len(l.MACs):
		return []fsm.Op{left.Put()}
	case !deletable(l, view, now):
		return nil
	case known && !replaced && needsKeeping(&left, all, vm, view):
		return append(remove, keepOp(view, &left.Link))
	}
	return remove
}

// needsKeeping reports whether the NICs of a link that is deleted would be left without a home.
func needsKeeping(l *state.StoredLink, all []state.StoredLink, vm *fsm.VM, view *fsm.View) bool {
	note, _ := state.NoteOf(view, vm.ID)
	connected := slices.ContainsFunc(all, func(o state.StoredLink) bool {
		return o.Number != l.Number && o.VM == l.VM && state.ShareMACs(l, &o) && o.Away.Node == vm.Node && vm.State != fsm.VMGone
	})
	return !connected && !l.LeadsHome(vm.Node) && (vm.Node == l.Away.Node || !note.Settled.Is(state.StayOf(vm)))
}

func keepOp(view *fsm.View, l *state.Link) fsm.Op {
	note, old := state.NoteOf(view, l.VM)
	note.Keep(*l)
	return state.NoteKind.Put(l.VM, note, old)
}

// Note returns the changes that the note about a VM needs.
func Note(id string, all []state.StoredLink, view *fsm.View, now time.Time) []fsm.Op {
	o, found := state.NoteKind.Object(view, id)
	if !found {
		return nil
	}
	note, _ := state.NoteKind.Decode(o)
	for _, kept := range note.Kept {
		inherited, found := inherit(view, &kept)
		if !found {
			continue
		}
		if note.Forget(kept.MACs...); inherited.VM == id {
			note.Keep(inherited)
			return []fsm.Op{state.NoteKind.Put(id, note, o)}
		}
		return []fsm.Op{state.NoteKind.Put(id, note, o), keepOp(view, &inherited)}
	}
	_, known := view.VM(id)
	ends := slices.ContainsFunc(note.Ended, func(e state.Ending) bool {
		return slices.ContainsFunc(all, func(l state.StoredLink) bool { return l.Number == e.Link })
	})
	if now.Before(note.Evacuation.Until) {
		return nil
	}
	if now.Sub(o.ChangedAt) < state.Recent || known && (len(note.Kept) > 0 || ends) {
		return nil
	}
	return []fsm.Op{state.NoteKind.Delete(id, o.Revision)}
}
