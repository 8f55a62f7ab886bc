package sense

import (
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
)

// isSuppressed reports whether a VM has less traffic than usual because it is cut off, or restricted for a time. A baseline from such a
// time would make its ordinary traffic look unusual afterwards. Lasting limits and closed ports are a part of what is usual for the VM.
func isSuppressed(view *fsm.View, id string) bool {
	vm, known := view.VM(id)
	if !known || view.WatchOnly() {
		return false
	}
	suppresses := func(b *fsm.Block) bool {
		temporary := !b.EndsAt.IsZero() && !b.Protects()
		return b.CutsOff() || temporary
	}
	r := view.Restriction(vm)
	return r.Everywhere(fsm.In, suppresses) || r.Everywhere(fsm.Out, suppresses)
}

// freezeHabits stops or resumes the learning of each VM's baseline.
func freezeHabits(view *fsm.View, habits map[string]*detect.Habit) {
	for id, h := range habits {
		h.Frozen = isSuppressed(view, id)
	}
}
