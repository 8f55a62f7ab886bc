package successor

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
)

// A VM can get a new id while the registry still has the old one: "qm remote-migrate" leaves the source stopped, and a VM that was lost
// with its node may be restored in another cluster. The record of such a source has no time in former.Gone.

// maxSharing is how many VMs may have a MAC address before it says nothing about their identity.
const maxSharing = 4

// withSameMAC returns the other VMs that have one of a VM's MAC addresses.
func withSameMAC(view *fsm.View, vm *fsm.VM) (others []*fsm.VM) {
	for _, nic := range vm.NICs {
		var sharing []*fsm.VM
		for other := range view.VMsWithHardware(nic.MAC) {
			if len(sharing) == maxSharing {
				sharing = nil
				break
			}
			sharing = append(sharing, other)
		}
		for _, other := range sharing {
			if other.ID != vm.ID && sameNIC(other, vm) && !slices.Contains(others, other) {
				others = append(others, other)
			}
		}
	}
	return others
}

func runs(vm *fsm.VM) bool { return vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating }

// escapes reports whether a new VM is certainly a blocked one under another id. same is what both have in common. A clone or a
// reinstalled VM has another fingerprint, and VMs that were made from one backup have other MAC addresses.
func (p *planner) escapes(old, heir *fsm.VM, same []string) bool {
	sameFingerprint := old.Fingerprint != "" && old.Fingerprint == heir.Fingerprint
	return sameFingerprint && slices.Contains(same, byMAC) && retention.Blocked(p.view, old)
}

// restored reports whether a new VM is a deleted one that has returned from a backup under another id. A container has no fingerprint,
// so its owner must be known.
func (p *planner) restored(old, heir *fsm.VM, same []string) bool {
	sameOwner := old.Owner != "" && old.Owner == heir.ConfirmedOwner()
	deleted := old.Archived() || retention.Deleted(p.view, old, p.now)
	return deleted && slices.Contains(same, byMAC) && old.Fingerprint == heir.Fingerprint && (old.Fingerprint != "" || sameOwner)
}

// noteSources returns the steps that record existing VMs whose place a new one seems to take.
func (p *planner) noteSources() (steps []step) {
	for heir := range p.notable() {
		arrived, isNew := p.arrived[heir.ID]
		if !isNew || !isThere(heir) || p.now.Sub(arrived) > remembered {
			continue
		}
		for _, source := range withSameMAC(p.view, heir) {
			if _, noted := p.known[source.ID]; noted || !p.arrived[source.ID].Before(arrived) {
				continue
			}
			if f, found := p.asSource(source, heir); found {
				p.known[source.ID] = f
				steps = append(steps, step{ops: []fsm.Op{kindFormer.Put(source.ID, f, nil)}})
			}
		}
	}
	return steps
}

// asSource returns the record of a VM that has the MAC address of a newer one. The hoster's setting does not apply, because it only
// promises something about deleted VMs.
func (p *planner) asSource(source, heir *fsm.VM) (f former, found bool) {
	f = newFormer(source, source)
	f.State, f.VM, f.Same, f.Since = stateAsked, heir.ID, []string{byMAC}, p.now.UTC()
	if source.Name == heir.Name {
		f.Same = []string{byName, byMAC}
	}
	if p.escapes(source, heir, f.Same) {
		f.State = stateFollows
	}
	// The target of a live migration exists before it runs, and needs the blocks by then.
	migrating := f.State == stateFollows && heir.State != fsm.VMRunning && heir.Node != source.Node
	return f, p.matters(source, heir) && (migrating || !runs(source))
}

// reviseSource returns the op that brings the record of a source up to date, or nil.
func (p *planner) reviseSource(o *fsm.Object, f former, source *fsm.VM) fsm.Op {
	if !f.Gone.IsZero() {
		return nil
	}
	heir, _ := p.view.VM(f.VM)
	overdue := p.now.Sub(f.Since) > remembered // the heir is not new any more, so it would not be noted again
	switch {
	case f.State == stateDeclined && overdue, f.State != stateFollowed && !isThere(heir),
		f.State == stateAsked && otherCustomer(p.view, source, heir):
		return kindFormer.Delete(o.ID, o.Revision)
	case source.State == fsm.VMGone:
		f.Gone = source.GoneAt
		if vm, _ := p.heir(source, f); vm != nil && f.State == stateAsked { // now the hoster's setting may answer the question
			f.State = stateAlone
		}
	case f.State == stateFollowed && runs(source): // it is a VM of its own again, with its own traffic
		f.State, f.By = stateDeclined, ""
	case f.State == stateFollows && f.By == "" && overdue && runs(source) && heir.State == fsm.VMRunning:
		f.State, f.Why = stateAsked, "both VMs run"
	default:
		return nil
	}
	return kindFormer.Put(o.ID, f, o)
}
