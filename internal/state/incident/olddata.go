package incident

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Complete fills in the name and the owner that the VM had when the incident began, if they are missing: the first releases did not store
// them.
func (i *Incident) Complete(view *fsm.View, past *tenancy.Reader) {
	if i.Name != "" || i.Owner != "" || i.VM == "" {
		return
	}
	history := past.Read(view)
	if then, known := history.Then(i.VM, i.Began); known {
		i.Name, i.Owner = then.Name, then.Owner
	} else if vm, there := view.VM(i.VM); there && len(history.Periods(i.VM)) == 0 {
		i.SetVM(vm)
	}
}
