package inventory

import (
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// MaxVMs is the largest number of VMs in one listing.
const MaxVMs = 10_000

// Seen is one VM as a listing shows it.
type Seen struct {
	VM
	// Moving says that the VM migrates, and that the listing doesn't say in which direction. Phase is then PhaseRunning, and Tracker derives
	// the direction from the earlier listings.
	Moving bool
	// Unclear says that the hypervisor does not say whether the VM runs. Phase is ignored then: Tracker keeps the phase of its last report,
	// and the NICs of that report if the listing has none. A VM that was not in the last report counts as stopped, so that it is not taken
	// from the node where it runs.
	Unclear bool
}

// Tracker turns complete listings into reports. Its zero value has seen nothing. It is for one goroutine.
type Tracker struct {
	begun    bool
	reported []VM
	moving   map[string]bool // VMs that are reported as running, but are about to leave, or may have left
}

// List returns the report of a complete listing, and whether it says anything new. If not, the report must not be passed on. reset is true
// for the first listing after a time in which the hypervisor could not be read: then every VM that is here counts as arrived. The caller
// must not use seen afterwards. If the listing can't be trusted, List returns an error and changes nothing.
//
// A VM that is Moving is about to leave if it was seen to run here, otherwise it is incoming. A VM that is listed as incoming although it
// was seen to run here is about to leave, too. With reset, the earlier state is unknown, and a VM that is Moving is reported as running
// here, but not as arrived: a VM may be taken from the node where the registry has it only if it is certainly here, or on its way.
func (t *Tracker) List(seen []Seen, reset bool) (Report, bool, error) {
	if len(seen) > MaxVMs {
		return Report{}, false, fmt.Errorf("more than %d VMs", MaxVMs)
	}
	reset = reset || !t.begun
	before := make(map[string]fsm.Phase, len(t.reported))
	cards := make(map[string][]fsm.NIC, len(t.reported))
	for _, v := range t.reported {
		before[v.ID], cards[v.ID] = v.Phase, v.NICs
	}
	vms := make([]VM, 0, len(seen))
	moving, doubled := make(map[string]bool), make(map[string]bool, len(seen))
	var back []string
	for _, s := range seen {
		if doubled[s.ID] {
			return Report{}, false, fmt.Errorf("VM %s is listed twice", s.ID)
		}
		doubled[s.ID], s.Name = true, shorten(s.Name)
		switch {
		case s.Unclear:
			if s.Phase = before[s.ID]; s.Phase == "" {
				s.Phase = fsm.PhaseStopped
			}
			if len(s.NICs) == 0 { // the hypervisor can't read its configuration
				s.NICs = cards[s.ID]
			}
			moving[s.ID] = s.Here()
		case s.Moving && !reset && before[s.ID] != fsm.PhaseRunning:
			s.Phase = fsm.PhaseIncoming
		case s.Moving:
			moving[s.ID] = true
		case s.Phase == fsm.PhaseIncoming && !reset && before[s.ID] == fsm.PhaseRunning:
			// The hypervisor has handed the VM's definition over to the destination before the VM has ended here.
			s.Phase, s.Leaving, moving[s.ID] = fsm.PhaseRunning, true, true
		case t.moving[s.ID] && s.Phase == fsm.PhaseRunning:
			back = append(back, s.ID)
		}
		vms = append(vms, s.VM)
	}
	Sort(vms)
	prev := t.reported
	if reset {
		prev = nil
	}
	arrived := append(Arrivals(prev, vms), back...)
	slices.Sort(arrived)
	arrived = slices.DeleteFunc(slices.Compact(arrived), func(id string) bool { return moving[id] })
	same := t.begun && len(arrived) == 0 && Equal(t.reported, vms)
	t.begun, t.reported, t.moving = true, vms, moving
	return Report{VMs: vms, Arrived: arrived}, !same, nil
}
