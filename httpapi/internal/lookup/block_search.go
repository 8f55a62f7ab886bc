package lookup

import (
	"context"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/actors"
)

// BlockSearch is a text for searching blocks. It matches texts of the block itself, an address that the block's prefix or list contains,
// and the name, account, addresses and MACs of a VM that the block is on.
type BlockSearch struct {
	text   string          // lower case
	prefix netip.Prefix    // valid if the text is a whole address or prefix
	vms    map[string]bool // by id: true if the text matches the VM, false if it only shares an address with one that matches
	owners map[string]bool // of all those VMs, and the accounts whose names match
	Notes  bool            // the caller may read the notes of blocks
}

// mayReadNotes reports whether callers with the scope may read the notes of blocks, as the tag of wire.Block.Note says.
func mayReadNotes(scope fsm.Scope) bool { return !api.Restricted(scope) || scope == fsm.ScopeBilling }

// ForBlocks prepares a text that the caller has typed.
func (x *Index) ForBlocks(ctx context.Context, text string) BlockSearch {
	q := BlockSearch{text: Text(text), vms: map[string]bool{}, owners: map[string]bool{}, Notes: mayReadNotes(api.CallerOf(ctx).Scope)}
	q.prefix = Prefix(q.text)
	if _, isID := fsm.ParseBlockID(q.text); isID || q.text == "" {
		return q // a block id such as b17 also occurs in many MAC addresses
	}
	v, found := x.FindForList(ctx, q.text)
	q.owners = x.accountsForList(ctx, v, q.text)
	take := func(vm *fsm.VM, found bool) {
		q.vms[vm.ID] = q.vms[vm.ID] || found
		if vm.Owner != "" {
			q.owners[vm.Owner] = true
		}
	}
	for _, vm := range found {
		take(vm, true)
	}
	// A block on a VM also applies to others with the same address. These are only looked up if the text matches few VMs, because a text that
	// matches many is not meant to find a single VM.
	const few = 256
	if len(found) <= few {
		for _, vm := range found {
			for other := range v.Sharing(vm) {
				take(other, false)
			}
		}
	}
	return q
}

// Finds reports whether the text matches a block.
func (q *BlockSearch) Finds(v *fsm.View, b *fsm.Block) bool {
	if q.text == "" || q.Notes && api.ContainsFold(b.Note, q.text) || blockHas(v, b, q.text) {
		return true
	}
	if q.prefix.IsValid() && v.NamesAddress(b, q.prefix) {
		return true
	}
	t := b.Target.Receiver()
	switch {
	case t.Account != "":
		return q.owners[t.Account]
	case len(q.vms) == 0:
		return false
	case t.VM != "":
		_, ok := q.vms[t.VM]
		return ok
	}
	for vm := range v.Targeted(t) {
		if q.vms[vm.ID] {
			return true
		}
	}
	return false
}

// blockHas reports whether a text in lower case matches the block's own texts, except its note.
func blockHas(v *fsm.View, b *fsm.Block, text string) bool {
	t := b.Target.Receiver()
	for _, s := range [...]string{b.ID, t.VM, t.Account, t.List, b.SenderList(), b.Reason, b.Actor, actors.Name(b.Actor)} {
		if api.ContainsFold(s, text) {
			return true
		}
	}
	if b.Target.Prefix.IsValid() {
		return strings.Contains(api.PrefixText(b.Target.Prefix), text)
	}
	vm, ok := v.VM(t.VM)
	return ok && api.ContainsFold(vm.Name, text)
}
