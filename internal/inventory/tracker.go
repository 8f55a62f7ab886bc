package inventory

import (
	"cmp"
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
	deleted  []string        // for the next report
}

// Delete records that the platform has destroyed VMs. The next report of List has them in Deleted.
func (t *Tracker) Delete(ids ...string) {
	t.deleted = append(t.deleted, ids...)
	slices.Sort(t.deleted)
	t.deleted = slices.Compact(t.deleted)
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
	nics := make(map[string][]fsm.NIC, len(t.reported))
	for _, v := range t.reported {
		before[v.ID], nics[v.ID] = v.Phase, v.NICs
	}
	vms := make([]VM, 0, len(seen))
	moving := make(map[string]bool)
	var back []string
	for _, s := range t.unique(seen) {
		s.Name = shorten(s.Name)
		switch {
		case s.Unclear:
			if s.Phase = before[s.ID]; s.Phase == "" {
				s.Phase = fsm.PhaseStopped
			}
			if len(s.NICs) == 0 { // the hypervisor can't read its configuration
				s.NICs = nics[s.ID]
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
	same := t.begun && len(arrived) == 0 && len(t.deleted) == 0 && Equal(t.reported, vms)
	report := Report{VMs: vms, Arrived: arrived, Deleted: t.deleted}
	t.begun, t.reported, t.moving, t.deleted = true, vms, moving, nil
	return report, !same, nil
}

// unique keeps one VM of each id, so that a double id does not cost the rest of the list. The id stays with the VM that is most like the
// one in the last report: a newcomer must neither get its blocks nor free it from them. Next, a VM that runs counts, and then the first.
func (t *Tracker) unique(seen []Seen) []Seen {
	rank := func(s Seen) (n int) {
		if i, ok := slices.BinarySearchFunc(t.reported, s.ID, func(v VM, id string) int { return cmp.Compare(v.ID, id) }); ok {
			if t.reported[i].Name == shorten(s.Name) {
				n += 2
			}
			if slices.EqualFunc(t.reported[i].NICs, s.NICs, func(a, b fsm.NIC) bool { return a.MAC == b.MAC }) {
				n += 2
			}
		}
		if s.Here() {
			n++
		}
		return n
	}
	kept, index := make([]Seen, 0, len(seen)), make(map[string]int, len(seen))
	for _, s := range seen {
		if i, double := index[s.ID]; !double {
			index[s.ID], kept = len(kept), append(kept, s)
		} else if rank(s) > rank(kept[i]) {
			kept[i] = s
		}
	}
	return kept
}
