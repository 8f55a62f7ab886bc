package report

import (
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
)

// underNewID returns a copy of a case for the new id that its VM has got, so that policies keep the VM blocked. moved is false after a
// reinstallation, which removes the cause of the abuse.
func underNewID(view *fsm.View, c *storedCase) (next storedCase, moved bool) {
	old, known := view.VM(c.VM)
	heir, exists := view.VM(feature.Successor(view, c.VM))
	if !known || !exists || heir == old || heir.Owner != c.Owner {
		return next, false
	}
	if sameMachine := old.Fingerprint != "" && old.Fingerprint == heir.Fingerprint; !sameMachine && old.State == fsm.VMGone {
		return next, false
	}
	next = storedCase{id: incident.CaseID(c.Began, heir.ID, c.Kind), Incident: c.Incident}
	next.VM, next.Node = heir.ID, heir.Node
	return next, true
}
