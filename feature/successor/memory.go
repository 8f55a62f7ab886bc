package successor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// remembered is how long a node remembers that a VM came or went. A new VM can come before the old one counts as gone: some panels create
// the new VM first, and a blocked VM only counts as gone a minute after its hypervisor has lost it.
const remembered = time.Hour

// memory has what the leader needs and the state does not keep: which VMs are new, and which addresses VMs had before they were gone. Every
// node has one, because each can become the leader.
type memory struct {
	wake chan struct{} // has an element if the leader has to look at the changes

	mu       sync.Mutex
	arrived  map[string]time.Time // VMs that are new, by id
	departed map[string]departure
}

type departure struct {
	vm *fsm.VM // as it was before
	at time.Time
}

func newMemory() *memory {
	return &memory{wake: make(chan struct{}, 1), arrived: map[string]time.Time{}, departed: map[string]departure{}}
}

// run follows the state until ctx ends.
func (m *memory) run(ctx context.Context, n *feature.Node) error {
	last := n.View()
	changes := n.Watch(last.Index())
	for {
		view, events, err := changes.Next(ctx)
		if err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return nil // ctx has ended
		}
		_, done := supervise.Watch(ctx, "the changes of VMs", 0)
		news := false
		if err != nil { // events are missing: compare everything
			for vm := range view.VMs("") {
				previous, _ := last.VM(vm.ID)
				news = m.note(previous, vm, view.Time()) || news
			}
		}
		before := map[string]*fsm.VM{} // the last version of each VM in these events
		for _, e := range events {
			if e.Object != nil {
				news = news || e.Object.Kind == kindFormer.Name()
			}
			if e.VM == nil {
				continue
			}
			previous, seen := before[e.VM.ID]
			if !seen {
				previous, _ = last.VM(e.VM.ID)
			}
			before[e.VM.ID] = e.VM
			news = m.note(previous, e.VM, e.Time) || news || len(withSameMAC(view, e.VM)) > 0
		}
		if last = view; news {
			m.forget(view.Time())
			loop.Wake(m.wake)
		}
		done()
	}
}

// note compares a VM with what it was before, nil if it was not known. It reports whether the leader has to look at it.
func (m *memory) note(previous, current *fsm.VM, at time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case isThere(current) && previous != nil && (previous.Archived() || previous.Life != current.Life):
		m.arrived[current.ID] = at
	case current.OriginalID != "" && previous == nil:
		m.departed[current.ID] = departure{at: at}
	case isThere(current) && !isThere(previous):
		if sameNIC(m.departed[current.ID].vm, current) {
			return true // it has come back, for example on another node
		}
		m.arrived[current.ID] = at // also if a hypervisor has given the id of a deleted VM to a new one
	case previous != nil && previous.State == fsm.VMStopped && len(previous.NICs) == 0 && len(current.NICs) > 0:
		m.arrived[current.ID] = at // the target of a migration has an empty config while its disks are copied, which can take hours
	case current.State == fsm.VMGone && previous != nil && previous.State != fsm.VMGone:
		delete(m.arrived, current.ID)
		m.departed[current.ID] = departure{previous, at}
	default: // a question or a sale may have to be reported
		return previous != nil && (previous.Predecessor != current.Predecessor || previous.Owner != current.Owner)
	}
	return true
}

// read adds the gone and the new VMs of a state, which this node may have missed. The interfaces of the gone ones are not known.
func (m *memory) read(view *fsm.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for vm := range view.VMs("") {
		if _, known := m.departed[vm.ID]; vm.State == fsm.VMGone && !known {
			m.departed[vm.ID] = departure{at: view.Time()}
		}
		if _, known := m.arrived[vm.ID]; !known && isThere(vm) && view.Time().Sub(vm.AppearedAt) < remembered {
			m.arrived[vm.ID] = vm.AppearedAt
		}
	}
}

// sameNIC reports whether a VM has one of the MAC addresses that it had before. previous may be nil.
func sameNIC(previous, current *fsm.VM) bool {
	return previous != nil && slices.ContainsFunc(current.NICs, func(n fsm.NIC) bool {
		return n.MAC != (fsm.MAC{}) && slices.ContainsFunc(previous.NICs, func(before fsm.NIC) bool { return before.MAC == n.MAC })
	})
}

// isThere reports whether the VM exists as far as the fleet knows: a hypervisor has reported it, and it does not count as gone.
func isThere(vm *fsm.VM) bool {
	return vm != nil && vm.State != fsm.VMGone && vm.State != fsm.VMDeclared
}

func (m *memory) forget(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.arrived, func(_ string, at time.Time) bool { return now.Sub(at) > remembered })
	maps.DeleteFunc(m.departed, func(_ string, d departure) bool { return now.Sub(d.at) > remembered })
}

// recall returns copies of what is remembered.
func (m *memory) recall() (arrived map[string]time.Time, departed map[string]departure) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.arrived), maps.Clone(m.departed)
}
