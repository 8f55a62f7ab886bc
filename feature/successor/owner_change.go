package successor

import (
	"cmp"
	"iter"
	"slices"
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
func soldWhileBlocked(view *fsm.View, vms iter.Seq[*fsm.VM]) string {
	var found text.Findings
	for vm := range vms {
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

// changedClient names the VMs that have taken a restriction, a filter or a permission to another client, "" if there are none. Only staff
// know whether the owner is wrong, two client records were merged, or the VM was sold.
func changedClient(view *fsm.View, vms iter.Seq[*fsm.VM]) string {
	var found text.Findings
	for vm := range vms {
		if vm.ServiceMove == nil && len(vm.FormerOwners) == 0 || !isThere(vm) {
			continue
		}
		from, kept := keptUnconfirmed(view, vm)
		to, how := cmp.Or(vm.Owner, "no owner"), "without a person's confirmation"
		if vm.ServiceMove != nil {
			to, how, kept = cmp.Or(vm.Owner, vm.LastOwner), "with its service", append(kept, keptInMove(view, vm)...)
			from = appendOnce(from, vm.ServiceMove.Seller)
		}
		if len(kept) > 0 {
			found.Add(vm.ID, "VM %s went from %s to %s %s, and has kept %s",
				vm.ID, strings.Join(from, " and "), to, how, strings.Join(kept, ", "))
		}
	}
	return found.String()
}

// keptUnconfirmed names what a VM has kept of its former owners, and those owners.
func keptUnconfirmed(view *fsm.View, vm *fsm.VM) (from, kept []string) {
	for _, b := range view.KeptBlocks(vm) {
		from = appendOnce(from, vm.FormerOwnerOf(b))
		switch {
		case b.Target.ToAccount != "":
			kept = append(kept, "filter "+b.ID+" of account "+b.Target.ToAccount)
		case b.IsFilter():
			kept = append(kept, "filter "+b.ID)
		default:
			kept = append(kept, "block "+b.ID+" on "+b.Target.String())
		}
	}
	for _, o := range objects.KeptSettings(view, vm) {
		from, kept = appendOnce(from, vm.Sale.Seller), append(kept, o.Kind+" "+o.ID)
	}
	return from, kept
}

func appendOnce(all []string, one string) []string {
	if slices.Contains(all, one) {
		return all
	}
	return append(all, one)
}

// mayChangeKept reports whether an event can give a VM something of a former owner: a change of owner, a new filter, or an undo.
func mayChangeKept(view *fsm.View, e *fsm.Event) bool {
	switch b := e.Block; {
	case b == nil:
		return e.VM != nil && len(e.VM.FormerOwners) > 0
	case b.Target.ToAccount == "":
		return b.Override != nil && (b.Target.ToVM != "" || b.Holder != nil)
	}
	for vm := range view.Receivers(e.Block.Target) {
		if vm.Owner != e.Block.Target.ToAccount {
			return true
		}
	}
	return false
}

func keptInMove(view *fsm.View, vm *fsm.VM) (kept []string) {
	for _, b := range blocksUpTo(view, vm, vm.ServiceMove.LastBlock) {
		if !causes.IsOfQuota(b) && !syncstate.Maintains(view, b) {
			kept = append(kept, "block "+b.ID)
		}
	}
	for _, b := range view.MovableFilters(vm.ID) {
		if b.Revision <= vm.ServiceMove.Index && vm.HandedOver == 0 { // a move before format 19; KeptBlocks has those of later ones
			kept = append(kept, "filter "+b.ID)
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
