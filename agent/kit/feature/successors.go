package feature

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ObjectSuccessor is the kind of the objects that say which VM has replaced another, as after a reinstallation. Such an object has the id
// of the old VM. feature/successor writes them.
const ObjectSuccessor = shared.SuccessionName

// OfVM precedes the id of a VM in the id of an object that has a setting of this VM, see Node.SettingKinds.
const OfVM = objects.OfVM

// Successor returns the id of the VM that has taken over the settings of a VM, after any number of reinstallations. That is the VM itself
// if none has.
func Successor(view *fsm.View, id string) string { return shared.LastReplacement(view, id) }
