package feature

import "github.com/palisade/palisade/fsm"

// ObjectSuccessor is the kind of the objects that say which VM has replaced another, as after a reinstallation. Such an object has the id
// of the old VM. feature/successor writes them.
const ObjectSuccessor = "successor"

// OfVM precedes the id of a VM in the id of an object that has a setting of this VM, see Node.SettingKinds.
const OfVM = "vm:"

// Successor returns the id of the VM that has taken over the settings of a VM, after any number of reinstallations. That is the VM itself
// if none has.
func Successor(view *fsm.View, id string) string {
	type succession struct {
		State string `json:"state"`
		VM    string `json:"vm"`
	}
	for seen := map[string]bool{}; !seen[id]; { // hypervisors reuse ids, so there can be a circle
		s, _ := GetObject[succession](view, ObjectSuccessor, id)
		if s.State != "followed" {
			break
		}
		seen[id], id = true, s.VM
	}
	return id
}
