package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Sale describes the last time that a VM went from one account to another.
type Sale struct {
	Seller    string `pb:"1,intern" audit:"seller"`
	Index     uint64 `pb:"2"` // of the log; objects with a lower revision were set for the seller
	LastBlock uint64 `pb:"3"` // the number of the newest block at that time
	// WhileGone is set until a hypervisor reports the VM again. The buyer may then turn out to have another VM with the same id.
	WhileGone bool `pb:"4"`
	OwnerOnly bool `pb:"5"` // the addresses were not declared together with the buyer
	ByBilling bool `pb:"6,since=16"`
}

// noteSale records a change of the owner in vm, which is the next version of old. A time without an owner does not hide a sale.
func (a *applier) noteSale(old, vm *VM, op *DeclareVM) {
	if a.before(noSales) || vm.Owner == old.Owner {
		return
	}
	seller := cmp.Or(old.Owner, old.LastOwner)
	if vm.Owner == "" {
		vm.LastOwner = seller
		return
	}
	vm.LastOwner = ""
	if !isSale(old, vm) {
		return
	}
	if old.Sale == nil || !old.Sale.WhileGone {
		vm.Sale = &Sale{
			Seller: seller, Index: a.index, LastBlock: a.lastBlock, WhileGone: old.State == VMGone,
			OwnerOnly: op.OwnerOnly || op.KeepAddresses, ByBilling: op.ByBilling,
		}
	}
	if !a.before(noSoldAt) && !op.ByBilling {
		vm.SoldAt, vm.SoldByPlatform = a.Time(), isAutomatic(a.actor) && a.keepsFromFormerOwners()
	}
	vm.ServiceMove = nil
	vm.endAllowances(old)
}

// correctOwner is changeVM for a VM that stays with its customer under another account. Its exemptions stay, and so do the blocks and
// exemptions that last while the customer holds its addresses.
func (a *applier) correctOwner(old, vm *VM, event EventType) *VM {
	if vm.Predecessor != nil {
		vm.continueLife()
	}
	vm.LastOwner, vm.Revision = "", a.index
	a.setVM(old, vm)
	a.emit(Event{Type: event, VM: vm})
	former, holder := Holder{Account: cmp.Or(old.Owner, old.LastOwner)}, &Holder{Account: vm.Owner}
	wouldEnd := func(b *Block) bool { return a.reassigned(b) && *b.Holder == former }
	for _, p := range vm.HeldAddresses() {
		for _, b := range a.OpenOnAddresses(p) {
			if wouldEnd(b) {
				kept := *b
				kept.Holder = holder
				a.changeBlock(b, &kept, EventBlockChanged)
			}
		}
		for _, e := range a.ExemptionsAt(p) {
			if wouldEnd(&Block{Target: e.Subject, Holder: e.Holder}) {
				kept := *e
				kept.Holder = holder
				a.changeExemption(e, &kept, EventExemptionMoved)
			}
		}
	}
	a.followVM(old, vm, false)
	return vm
}

// isSale reports whether the next version of a VM belongs to another customer.
func isSale(old, vm *VM) bool {
	seller := cmp.Or(old.Owner, old.LastOwner)
	renamed := isTenant(seller) != isTenant(vm.Owner) // a billing system and a platform have different names for one customer
	return seller != "" && vm.Owner != "" && seller != vm.Owner && !renamed
}

// isTenant reports whether an account comes from a platform's metadata. All builds must agree on that, so the list can't simply grow.
func isTenant(account string) bool { return hasAnyPrefix(account, "openstack:", "opennebula:") }

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

// endAllowances takes back what staff allowed the previous customer. Clients send back the values that they have read, so only a value
// that differs from the old one is meant for the new customer.
func (v *VM) endAllowances(old *VM) {
	maySpoof := old.SourceGuard == SourceOff || old.SourceGuard == SourceReport
	if maySpoof && v.SourceGuard == old.SourceGuard {
		v.SourceGuard = SourceInherit
	}
	if v.DoNotBlockUntil.Equal(old.DoNotBlockUntil) {
		v.DoNotBlockUntil = time.Time{}
	}
}
