package guests

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// addIdentity completes the observation of a VM that returns, or that may have got the id of another one. known is nil if the state does
// not have the id. The caller holds mu.
func (o *Observer) addIdentity(view *fsm.View, known *fsm.VM, vm inventory.VM, op *fsm.ObserveVM) {
	if known == nil {
		// Blocks outlive a VM that was removed from the registry, and nothing says whose they were.
		if retention.Blocked(view, &fsm.VM{ID: vm.ID}) && idscope.Numbered(view, &fsm.VM{ID: vm.ID, Node: o.node}) {
			op.Reuse = &fsm.Reuse{Owner: vm.Owner}
		}
		return
	}
	deletedHere := o.deleted[vm.ID] && known.Node == o.node
	if mayBeAnother(view, known, vm, deletedHere || known.Archived()) {
		op.Reuse = &fsm.Reuse{Owner: vm.Owner, Settings: objects.OfLife(view, vm.ID), Revision: known.Revision}
		op.Reuse.InUse = shared.HasOpenCase(view, vm.ID) || syncstate.IsPaid(view, known)
		op.Fingerprint, op.Label, op.OwnerLabel = vm.Fingerprint, vm.Label, vm.OwnerLabel
	}
	if known.State == fsm.VMGone || op.Reuse != nil {
		op.GivenAway = slices.DeleteFunc(slices.Clone(known.Declared), func(p netip.Prefix) bool {
			return !retention.GivenAway(view, p, vm.ID, known.Owner) && !givenToOffVM(view, p, known)
		})
	}
}

// givenToOffVM reports whether a prefix of a gone VM was declared for another customer's VM since, which is gone too and may return.
func givenToOffVM(view *fsm.View, p netip.Prefix, known *fsm.VM) bool {
	if known.State != fsm.VMGone || view.Private(p) {
		return false
	}
	for other := range view.VMs("") {
		sameCustomer := known.Owner != "" && other.Owner == known.Owner
		if sameCustomer || !other.GoneAt.After(known.GoneAt) {
			continue
		}
		running := fsm.VM{Declared: other.Declared, Overruled: other.Overruled}
		if slices.ContainsFunc(running.DeclaredInUse(), p.Overlaps) && retention.Absent(view, other, view.Time()) {
			return true
		}
	}
	return false
}

// takenInAnotherCluster reports whether the registry has a different VM under this id, in another cluster. That VM keeps the id and its
// blocks until it is gone or its node is retired; vm_prefix_conflict reports this. A reinstalled cluster counts as another one, because of
// its new CA. If its VM overwrote the record now, nothing would show later that the number was reused. known may be nil.
func (o *Observer) takenInAnotherCluster(view *fsm.View, known *fsm.VM, vm inventory.VM) bool {
	if known == nil || known.Node == o.node || known.State == fsm.VMGone || known.State == fsm.VMLost {
		return false
	}
	return idscope.Foreign(view, known, o.node) && mayBeAnother(view, known, vm, false)
}

// TakenIDs describes the VMs here that can't be registered, because a VM of another cluster has their id, or returns "".
func (o *Observer) TakenIDs() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	view := o.store.View()
	if !idscope.AnyForeign(view, o.node) {
		return ""
	}
	var texts []string
	rest := o.vms
	checkBefore := func(end string) { // both lists are sorted, so only the VMs that are not registered here need a lookup
		for ; len(rest) > 0 && (end == "" || rest[0].ID < end); rest = rest[1:] {
			if known, exists := view.VM(rest[0].ID); exists && o.takenInAnotherCluster(view, known, rest[0]) {
				texts = append(texts, "a different VM on "+known.Node+" also has the id "+known.ID+", so its blocks hit both")
			}
		}
	}
	for known := range view.VMsOn(o.node) {
		checkBefore(known.ID)
		if len(rest) > 0 && rest[0].ID == known.ID && known.Node == o.node {
			rest = rest[1:]
		}
	}
	checkBefore("")
	return text.FirstFew(texts, 3, "; ")
}

// mayBeAnother reports whether a hypervisor's VM may not be the one that the registry has under its id. A wrong "yes" unblocks nobody,
// because only another owner does that.
func mayBeAnother(view *fsm.View, known *fsm.VM, vm inventory.VM, deleted bool) bool {
	if known.State == fsm.VMDeclared || known.State == fsm.VMMigrating || vm.Phase == fsm.PhaseIncoming && known.State != fsm.VMGone ||
		retention.IsUUID(vm.ID) {
		return false
	}
	before, now := known.MACs(), (&fsm.VM{NICs: vm.NICs}).MACs()
	var (
		gone            = known.State == fsm.VMGone
		hasFingerprints = known.Fingerprint != "" && vm.Fingerprint != ""
		sameMAC         = slices.ContainsFunc(now, func(mac fsm.MAC) bool { return slices.Contains(before, mac) })
		otherMACs       = len(before) > 0 && len(now) > 0 && !sameMAC
		otherOwner      = vm.Owner != "" && known.Owner != "" && vm.Owner != known.Owner || known.Sale != nil && known.Sale.WhileGone
	)
	switch {
	case hasFingerprints && known.Fingerprint != vm.Fingerprint:
		return true
	case hasFingerprints: // panels that restore one backup for all customers give them the same fingerprint
		return (gone || deleted) && otherMACs || (deleted || otherMACs) && otherOwner
	case gone || deleted: // some panels derive the MAC address from the number, so it proves nothing after a deletion
		return otherMACs || otherOwner || (deleted || !sameMAC) && idscope.Numbered(view, known)
	}
	// Either the NIC was replaced, or the whole VM while this agent did not run.
	name, _ := fsm.Observed(vm.Name, nil)
	return otherMACs && (otherOwner || name != known.Name || retention.Blocked(view, known))
}

// decideArchive returns the op that archives a VM which the hypervisor has deleted, once the state has it as gone. The caller holds mu.
func (o *Observer) decideArchive(view *fsm.View, id string) (op fsm.ArchiveVM, due bool) {
	known, exists := view.VM(id)
	if !exists || known.Archived() || known.Node != o.node {
		delete(o.deleted, id)
		return op, false
	}
	return fsm.ArchiveVM{ID: id, IfRevision: known.Revision}, o.deleted[id] && known.State == fsm.VMGone
}

// forgetDeletions drops the deletions that the state has learned of through accepted ops. Otherwise the new VM would be questioned again.
func (o *Observer) forgetDeletions(ops []fsm.Op, res fsm.Result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, op := range ops {
		accepted := res.Err == nil && (len(res.Items) <= i || res.Items[i].Err == nil)
		if seen, ok := op.(fsm.ObserveVM); ok && seen.Reuse != nil && accepted {
			delete(o.deleted, seen.ID)
		}
	}
}
