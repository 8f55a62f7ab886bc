// Package floor has the ops that raise the log of a fleet to fsm.Floor. A running fleet, a recovery and a restore all use them.
package floor

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Ops returns the ops that raise a state to fsm.Floor, none if it has that format. Each needs its own log entry, in this order. They can
// be repeated, also by several nodes at once. Whether all members can read the result is for the caller to check.
func Ops(view *fsm.View) []fsm.Op {
	if view.Format() >= fsm.Floor {
		return nil
	}
	return append(markFirstKinds(view), fsm.FinishUpgrade{Format: fsm.Floor})
}

// secondKindsFormat is the format of the first release with the second generation of kinds of incidents, see feature/internal/kinds.
const secondKindsFormat = 6

// markFirstKinds returns the op that stores the last log index of a fleet that is older than secondKindsFormat. Raising the format would
// otherwise hide which objects such a fleet wrote, and HasFirstKinds needs to know. Formats 1 and 2 had no objects, and need no op.
func markFirstKinds(view *fsm.View) []fsm.Op {
	op := shared.Upgrades.Put(shared.UpgradeFirstKindsID, shared.Upgrade{Index: view.Index()}, nil)
	if view.Format() >= secondKindsFormat || view.Format() < fsm.FormatOf(op) {
		return nil
	}
	return []fsm.Op{op}
}

// HasFirstKinds reports whether an object was written while the fleet knew only the first generation of kinds of incidents.
func HasFirstKinds(view *fsm.View, o *fsm.Object) bool {
	end, _ := shared.Upgrades.Get(view, shared.UpgradeFirstKindsID)
	return view.Format() < secondKindsFormat || o.Revision <= end.Index
}
