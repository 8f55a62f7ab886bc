package customers

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Account decides what one customer may learn about blocks and exemptions.
type Account struct {
	ID      string
	View    *fsm.View
	History *tenancy.History
}

// Owns reports whether a block was meant for this account alone. Others can apply to its VMs too: those of a former owner, of a customer
// who shares an address, or of a whole network. The customer must not see their reasons.
func (a Account) Owns(b *fsm.Block) bool {
	t := b.Target
	switch {
	case t.Account != "":
		return t.Account == a.ID
	case t.VM != "":
		return a.hadThen(t.VM, b)
	case t.Prefix.IsValid():
		some := false
		for vm := range a.View.VMsWithin(t.Prefix) {
			if some = true; !a.hadThen(vm.ID, b) {
				return false
			}
		}
		for _, p := range a.History.Had(t.Prefix) {
			if p.Includes(b.CreatedAt) && p.Owner != a.ID {
				return false
			}
		}
		return some
	}
	return false
}

// hadThen reports whether the account has a VM, and had it when a block was made.
func (a Account) hadThen(id string, b *fsm.Block) bool {
	vm, known := a.View.VM(id)
	then, recorded := a.History.Then(id, b.CreatedAt)
	return known && vm.Owner == a.ID && recorded && then.Owner == a.ID
}
