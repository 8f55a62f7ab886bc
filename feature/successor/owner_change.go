package successor

import (
	"cmp"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// soldWhileBlocked names the VMs that still have blocks from before a sale, "" if there are none. A sale lifts nothing: the buyer gets the
// same disk, and the seller may own both accounts. A block that somebody has edited since counts as reviewed.
func soldWhileBlocked(view *fsm.View) string {
	var found text.Findings
	for vm := range view.VMs("") {
		if vm.Sale == nil || vm.Sale.Seller == vm.Owner || !isThere(vm) {
			continue
		}
		var ids []string
		for _, b := range blocksUpTo(view, vm, vm.Sale.LastBlock) {
			edited := b.Revision > vm.Sale.Index && b.Revision != b.Index
			if !edited || renewedByPolicy(view, b) {
				ids = append(ids, b.ID)
			}
		}
		if len(ids) > 0 {
			found.Add(vm.ID, "VM %s went from %s to %s, and is still blocked by %s",
				vm.ID, vm.Sale.Seller, cmp.Or(vm.Owner, vm.LastOwner), strings.Join(ids, ", "))
		}
	}
	return found.String()
}

// renewedByPolicy reports whether a case's block still has the policy's own note, so that its changes are not a person's.
func renewedByPolicy(view *fsm.View, b *fsm.Block) bool {
	for o, a := range shared.Responses.Each(shared.Responses.OfVM(view, b.Target.VM)) {
		if incident.IsReport(a.Kind) && b.Note == causes.PolicyNote(o.ID, incident.KindOf(a.Kind).Name, a.Policy) {
			return true
		}
	}
	return false
}

// movedWithService names the VMs that have taken a restriction or a permission to another client, "" if there are none. Only staff know
// whether two client records were merged, or the VM was sold.
func movedWithService(view *fsm.View) string {
	var found text.Findings
	for vm := range view.VMs("") {
		if vm.ServiceMove == nil || !isThere(vm) {
			continue
		}
		if kept := keptInMove(view, vm); len(kept) > 0 {
			found.Add(vm.ID, "VM %s went from %s to %s with its service, and has kept %s",
				vm.ID, vm.ServiceMove.Seller, cmp.Or(vm.Owner, vm.LastOwner), strings.Join(kept, ", "))
		}
	}
	return found.String()
}

func keptInMove(view *fsm.View, vm *fsm.VM) (kept []string) {
	for _, b := range blocksUpTo(view, vm, vm.ServiceMove.LastBlock) {
		if !causes.IsOfQuota(b) && !syncstate.Maintains(view, b) {
			kept = append(kept, "block "+b.ID)
		}
	}
	for _, b := range view.MovableFilters(vm.ID) {
		if b.Revision <= vm.ServiceMove.Index {
			kept = append(kept, "block "+b.ID)
		}
	}
	for _, e := range view.ExemptionsOn(fsm.Target{VM: vm.ID}) {
		if e.Revision <= vm.ServiceMove.Index {
			kept = append(kept, "exemption "+e.ID)
		}
	}
	for _, o := range objects.SettingsOf(view, vm.ID) {
		if endsOnSale(o) && o.Revision < vm.ServiceMove.Index {
			kept = append(kept, "its "+o.Kind)
		}
	}
	if maySpoof(vm) {
		kept = append(kept, "its anti-spoofing setting")
	}
	return kept
}
