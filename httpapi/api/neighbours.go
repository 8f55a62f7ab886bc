package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// newlyCutOff returns the other VMs that the active and pending blocks of a VM reach only after an edit of that VM, and one such block.
func (p *MistakeCheck) newlyCutOff(op fsm.Op) (names []string, by *fsm.Block) {
	edit, edits := op.(fsm.DeclareVM)
	if !edits || edit.OwnerOnly { // billing names only owners, and a refusal would leave a debtor's VM free
		return nil, nil
	}
	edit.IfRevision = 0 // this node's state may be a moment old
	after := p.view.After(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: edit})
	before := neighboursCutOff(p.view, edit.ID)
	now := neighboursCutOff(after, edit.ID)
	for _, id := range slices.Sorted(maps.Keys(now)) {
		for _, b := range now[id] {
			if slices.ContainsFunc(before[id], func(old *fsm.Block) bool { return old.ID == b.ID }) {
				continue
			}
			name := id
			if vm, _ := after.VM(id); vm.Name != "" && vm.Name != id {
				name += " (" + vm.Name + ")"
			}
			names, by = append(names, name), b
			break
		}
	}
	return names, by
}

// neighboursCutOff finds the other VMs that a blocked VM's addresses cut off too. It maps their ids to the blocks that do so.
func neighboursCutOff(v *fsm.View, id string) map[string][]*fsm.Block {
	vm, known := v.VM(id)
	if !known {
		return nil
	}
	blocks := slices.Collect(v.OpenOn(fsm.Target{VM: id}))
	if vm.Owner != "" {
		for b := range v.OpenOn(fsm.Target{Account: vm.Owner}) {
			if !b.Excepts(fsm.Target{VM: id}) {
				blocks = append(blocks, b)
			}
		}
	}
	if len(blocks) == 0 {
		return nil
	}
	reached := map[string][]*fsm.Block{}
	for other := range v.CutWith(vm) {
		for _, b := range blocks {
			if meantForIt := b.Target.Account != "" && b.Target.Account == other.Owner; !meantForIt {
				reached[other.ID] = append(reached[other.ID], b)
			}
		}
	}
	return reached
}

// neighboursText says which VMs an edit adds to a block.
func neighboursText(names []string, by *fsm.Block) string {
	const named = 5
	return fmt.Sprintf("block %s on %s would also apply to other VMs with these addresses: %s", by.ID, by.Target,
		text.FirstFew(names, named, ", "))
}

// cutsNeighbours refuses an edit of a blocked VM that extends its block to other VMs, as a mistyped address does. force overrides that;
// beyond the limit of VMs only for an admin.
func (p *MistakeCheck) cutsNeighbours(op fsm.Op, force bool) *fsm.Error {
	names, by := p.newlyCutOff(op)
	if len(names) == 0 {
		return nil
	}
	advice := "; correct the addresses, or use force"
	limit := p.view.Settings().MaxVMs
	affected := uint64(len(names)) + 1 // with the edited VM
	switch {
	case affected > limit && !Allows(p.caller.Scope, fsm.ScopeAdmin):
		advice = fmt.Sprintf("; correct the addresses, because only an admin may block more than %d VMs at once", limit)
	case force:
		return nil
	}
	return &fsm.Error{Code: fsm.CodeConflict, Detail: neighboursText(names, by) + advice}
}
