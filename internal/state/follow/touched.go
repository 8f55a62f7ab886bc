package follow

import (
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// maxTouched limits the work for one event, and the memory. An address of a private network may belong to thousands of VMs.
const maxTouched = 1000

// Touched collects the VMs for which a result has to be computed again. That result may depend on a VM itself, on the blocks and
// exemptions of the VM, of its account and of all VMs, on the VMs that have one of its IP or MAC addresses, and on the nodes, networks,
// protections and settings. For any other object that it depends on, the caller sets All.
type Touched struct {
	All  bool
	ids  map[string]struct{}
	macs map[fsm.MAC]bool // that the changed VMs have or had
}

// IDs returns the sorted ids of the VMs, which may be on any node, or forgotten. It is incomplete if All is set.
func (t *Touched) IDs() []string { return slices.Sorted(maps.Keys(t.ids)) }

// Add adds VMs by their ids.
func (t *Touched) Add(ids ...string) {
	for _, id := range ids {
		t.add(id)
	}
}

// AddByNICs adds the VMs to which a hypervisor has given a MAC address of a changed VM. The state may not have these interfaces yet.
func (t *Touched) AddByNICs(reported iter.Seq2[string, []fsm.NIC]) {
	if len(t.macs) == 0 {
		return
	}
	for id, nics := range reported {
		if slices.ContainsFunc(nics, func(n fsm.NIC) bool { return t.macs[n.MAC] }) {
			t.add(id)
		}
	}
}

// Note adds the VMs that the events between two states have touched. before is nil if there is no earlier state.
func (t *Touched) Note(before, after *fsm.View, events []*fsm.Event) {
	t.All = t.All || before == nil
	for _, e := range events {
		if t.All {
			return
		}
		switch {
		case e.VM != nil:
			t.add(e.VM.ID)
			t.addNeighbours(after, e.VM)
			if old, known := before.VM(e.VM.ID); known {
				t.addNeighbours(after, old)
			}
		case e.Block != nil:
			t.addTarget(after, e.Block.Target)
			if old, known := before.Block(e.Block.ID); known && old.Target != e.Block.Target {
				t.addTarget(after, old.Target)
			}
		case e.Exemption != nil:
			t.All = e.Exemption.Subject.Prefix.IsValid() // it is about the traffic of all VMs with that address
			t.addTarget(after, e.Exemption.Subject)
			if old, known := before.Exemption(e.Exemption.ID); known && old.Subject != e.Exemption.Subject {
				t.addTarget(after, old.Subject)
			}
		case e.Object != nil:
			t.All = e.Object.Kind == fsm.ObjectNetwork
		case e.Node != nil, e.Guard != nil, e.Settings != nil, e.Fleet != nil:
			t.All = true
		}
	}
	t.All = t.All || !maps.Equal(before.ProtectedVMs(), after.ProtectedVMs())
}

func (t *Touched) addTarget(view *fsm.View, target fsm.Target) {
	switch to := target.Receiver(); {
	case to.AllVMs:
		t.All = true
	case to.Account != "":
		t.addAll(view.VMsOf(to.Account))
	case to.VM != "":
		t.add(to.VM)
	}
}

// addNeighbours adds the VMs that have an address of a VM.
func (t *Touched) addNeighbours(view *fsm.View, vm *fsm.VM) {
	if t.macs == nil {
		t.macs = map[fsm.MAC]bool{}
	}
	for _, n := range vm.NICs {
		if n.MAC != (fsm.MAC{}) {
			t.macs[n.MAC] = true
			t.addAll(view.VMsWithHardware(n.MAC))
		}
	}
	for _, p := range vm.AllAddresses() {
		t.addAll(view.VMsWithin(p))
	}
}

func (t *Touched) addAll(vms iter.Seq[*fsm.VM]) {
	for vm := range vms {
		if t.add(vm.ID); t.All {
			return
		}
	}
}

func (t *Touched) add(id string) {
	if t.ids == nil {
		t.ids = map[string]struct{}{}
	}
	t.ids[id] = struct{}{}
	t.All = t.All || max(len(t.ids), len(t.macs)) > maxTouched
}

// PollTouched is Poll for a caller that keeps a result for each VM. It also returns the VMs that the events have touched.
func (f *Feed) PollTouched(current func() *fsm.View, watch func(uint64) *fsm.Watcher) (*fsm.View, []*fsm.Event, Touched) {
	before := f.view
	view, events, reset := f.Poll(current, watch)
	touched := Touched{All: reset}
	touched.Note(before, view, events)
	return view, events, touched
}

// On returns a VM if it is one of view.VMsOn(node).
func On(view *fsm.View, node, id string) (*fsm.VM, bool) {
	vm, known := view.VM(id)
	return vm, known && (vm.Node == node || vm.Destination == node)
}
