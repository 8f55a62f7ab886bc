package successor

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
)

// A VM that has nothing but its number in common with the earlier one is treated like a VM with a new id: it starts without the earlier
// VM's blocks and settings, and staff are asked whether it should get them. It keeps only copies of the legal blocks.

// isOtherMachine reports whether that holds for a VM with a Predecessor.
func (p *planner) isOtherMachine(vm *fsm.VM) bool {
	earlier, blocks := vm.Predecessor, inheritedBlocks(p.view, vm)
	f, recorded := kindFormer.Get(p.view, vm.ID)
	switch {
	case len(blocks) == 0 && !retention.ReplacedQuickly(earlier): // answerReuse archives the earlier VM without a question
		return false
	case slices.ContainsFunc(blocks, isLegal) && recorded && f.State != stateAlone: // no question would end the copies; see separate
		return false
	case slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return isLegal(b) && !p.canKeep(b, vm) }):
		return false
	}
	return hasOtherIdentity(vm) && !claimsOn(p.view, vm).served && !p.hasEarlierAddress(vm)
}

func isLegal(b *fsm.Block) bool { return b.Reason == fsm.ReasonLegal }

// canKeep reports whether a VM can keep an inherited block as a copy. A block on an account or an address is not copied.
func (p *planner) canKeep(b *fsm.Block, vm *fsm.VM) bool {
	if b.Target.VM == "" {
		return false
	}
	if p.copyOn(vm, b) != nil {
		return true
	}
	res, _ := p.view.Try(fsm.Command{Actor: b.Actor, Time: p.now, Op: p.keptCopy(b, vm)})
	return res.Err == nil
}

// keptCopy returns the op for a copy of an inherited block. The copy stays with the VM when the original moves to the archive.
func (p *planner) keptCopy(b *fsm.Block, vm *fsm.VM) fsm.AddBlock {
	op := copied(b, vm.ID, p.now)
	op.Replaces = ""
	return op
}

// copyOn returns a VM's own open copy of a legal block, nil if it has none.
func (p *planner) copyOn(vm *fsm.VM, b *fsm.Block) *fsm.Block {
	for other := range p.view.OpenOn(fsm.Target{VM: vm.ID}) {
		inherited := vm.Predecessor != nil && isUpTo(other, vm.Predecessor.LastBlock)
		if isLegal(b) && !inherited && other.Original == cmp.Or(b.Original, b.ID) {
			return other
		}
	}
	return nil
}

// liftKeptCopies returns the ops that lift the copies that separate has made, once the new VM is known to be another customer's.
func (p *planner) liftKeptCopies(earlier, vm *fsm.VM, f former) (ops []fsm.Op) {
	if earlier.OriginalID == "" || !isThere(vm) {
		return nil
	}
	if f.State != stateDeclined && (f.State != stateAsked || !otherCustomer(p.view, earlier, vm)) {
		return nil
	}
	for b := range p.view.OpenOn(fsm.Target{VM: earlier.ID}) {
		if kept := p.copyOn(vm, b); kept != nil && !slices.Contains(f.Blocks, b.ID) {
			ops = append(ops, fsm.LiftBlock{ID: kept.ID, IfRevision: kept.Revision})
		}
	}
	return ops
}

// hasOtherIdentity compares the name, UUID and MAC addresses of a VM with its predecessor's. What is not known may be the same.
func hasOtherIdentity(vm *fsm.VM) bool {
	earlier, macs := vm.Predecessor, vm.MACs()
	otherName := earlier.Name != "" && vm.Name != earlier.Name
	sameMAC := slices.ContainsFunc(macs, func(mac fsm.MAC) bool { return slices.Contains(earlier.MACs, mac) })
	otherMACs := len(macs) > 0 && len(earlier.MACs) > 0 && !sameMAC
	// A container has no UUID, and its customer may be able to change the rest. So it must have been seen to go.
	otherUUID := vm.Fingerprint != earlier.Fingerprint
	if vm.Fingerprint == "" || earlier.Fingerprint == "" {
		otherUUID = earlier.GoneAt.Before(earlier.Since)
	}
	return otherName && otherMACs && otherUUID
}

// hasEarlierAddress reports whether a VM has a public address that its predecessor had last.
func (p *planner) hasEarlierAddress(vm *fsm.VM) bool {
	own := slices.DeleteFunc(vm.HeldAddresses(), p.view.Private)
	if len(own) == 0 {
		return false
	}
	earlier := vm.Predecessor
	record, _ := kindFormer.Get(p.view, vm.ID)
	last, _ := p.past.Read(p.view).Then(vm.ID, earlier.GoneAt.Add(-1))
	return slices.ContainsFunc(slices.Concat(earlier.Declared, record.Addresses, last.Addresses), func(address netip.Prefix) bool {
		return slices.ContainsFunc(own, address.Overlaps)
	})
}

// separate returns the step that archives the predecessor of a VM, and opens the question about it. Steps that copy the legal blocks
// come first, so that these apply without a gap.
func (p *planner) separate(vm *fsm.VM) step {
	for _, b := range inheritedBlocks(p.view, vm) {
		if isLegal(b) && p.copyOn(vm, b) == nil {
			unchanged := fsm.PatchBlock{ID: b.ID, IfRevision: b.Revision}
			return step{actor: b.Actor, ops: []fsm.Op{unchanged, p.keptCopy(b, vm)}}
		}
	}
	ops := []fsm.Op{decideReuse(vm, stateDeclined)}
	o, recorded := kindFormer.Object(p.view, vm.ID)
	f, _ := kindFormer.Decode(o)
	if recorded && f.State != stateAlone { // it has a likelier successor, and followEarlierLife moves that record
		return step{ops: ops}
	}
	if recorded {
		ops = append(ops, kindFormer.Delete(o.ID, o.Revision))
	}
	after := p.view.After(fsm.Command{Actor: "node:" + vm.Node, Time: p.now, Op: ops[0]})
	for earlier := range retention.EarlierLives(after, vm.ID) {
		if _, known := p.view.VM(earlier.ID); known {
			continue
		}
		question := newFormer(nil, earlier)
		question.Addresses, question.State, question.VM, question.Since = f.Addresses, stateAsked, vm.ID, p.now.UTC()
		ops = append(ops, kindFormer.Put(earlier.ID, question, nil))
	}
	return step{ops: ops}
}

// returnsToOwner reports whether a VM that was taken for another machine has got the owner of the earlier VM with its id.
func returnsToOwner(earlier, vm *fsm.VM) bool {
	return earlier.OriginalID == vm.ID && earlier.Owner != "" && earlier.Owner == vm.ConfirmedOwner()
}
