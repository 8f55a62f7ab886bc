package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// A platform or a billing system can name a wrong owner. So a change of owner that no person has confirmed opens no port and frees no
// abuser: the VM keeps its filters, those of the account that it leaves, and the blocks on its addresses, until staff decide.

const (
	// manyFormerOwners is the number of VM.FormerOwners from which a new one replaces one of whom the VM has kept nothing.
	manyFormerOwners = 16
	// correctionTime is how long a return to an account counts as a correction, if the VM has kept nothing of that account.
	correctionTime = 48 * time.Hour
)

// FormerOwner is an account that a VM has left without a person's confirmation.
type FormerOwner struct {
	Account   string    `pb:"1,intern" audit:"account"`
	LeftAt    time.Time `pb:"2" audit:"left_at"`
	LastBlock uint64    `pb:"3"` // the number of the newest block at that time
	// Filtered says that the account's filters still apply to the VM.
	Filtered bool `pb:"4" audit:"filtered"`
	// Blocks are the VM's own filters, and the blocks on its addresses, that were made for this account. A copy has its original's id.
	Blocks []string `pb:"5" audit:"blocks"`
}

func (f *FormerOwner) lists(b *Block) bool { return slices.Contains(f.Blocks, b.originalID()) }

// FormerOwnerOf returns the former owner for whom a block that applies to the VM was made, or "" if there is none.
func (v *VM) FormerOwnerOf(b *Block) string {
	for i := range v.FormerOwners {
		if f := &v.FormerOwners[i]; f.lists(b) || f.Filtered && f.Account == b.Target.ToAccount {
			return f.Account
		}
	}
	return ""
}

func formerIndex(all []FormerOwner, account string) int {
	return slices.IndexFunc(all, func(f FormerOwner) bool { return f.Account == account })
}

// KeptBlocks returns the open filters, and the open blocks on its addresses, that a VM has from former owners. Staff must decide about
// them.
func (s *state) KeptBlocks(vm *VM) (kept []*Block) {
	for i := range vm.FormerOwners {
		kept = append(kept, s.keptFrom(vm, &vm.FormerOwners[i])...)
	}
	return byCreation(kept)
}

func (s *state) keptFrom(vm *VM, f *FormerOwner) (kept []*Block) {
	if len(f.Blocks) > 0 { // for a gone VM, this reads all blocks on addresses
		kept = slices.Concat(s.MovableFilters(vm.ID), s.heldBlocks(vm, f.Account))
		kept = slices.DeleteFunc(kept, func(b *Block) bool { return !f.lists(b) })
	}
	if f.Filtered {
		kept = slices.AppendSeq(kept, s.OpenOn(Target{ToAccount: f.Account}))
	}
	return kept
}

// heldBlocks returns the open blocks, other than for a debt, that are on addresses of a VM while an account has these. A gone VM has no
// addresses, and may return with any that nobody has now.
func (s *state) heldBlocks(vm *VM, account string) (blocks []*Block) {
	other := func(b *Block) bool { return b.Holder == nil || b.Holder.Account != account || b.Reason == ReasonUnpaid }
	for _, p := range vm.HeldAddresses() {
		blocks = append(blocks, slices.DeleteFunc(s.OpenOnAddresses(p), other)...)
	}
	if vm.State == VMGone {
		for b := range s.openUnder(prefixBlocksKey()) {
			if !other(b) && len(s.vmsHolding(b.Target.Prefix)) == 0 {
				blocks = append(blocks, b)
			}
		}
	}
	return byCreation(blocks)
}

// isKeptFor reports whether a VM has taken a block on an address to an owner. The block then also stays if that VM is reinstalled.
func (s *state) isKeptFor(b *Block, owner string) bool {
	for vm := range table.Under(&s.formerOwners, groupKey(b.Holder.Account)) {
		if vm.Owner == owner && vm.FormerOwnerOf(b) != "" {
			return true
		}
	}
	return false
}

// keepsFromFormerOwners reports whether the log's format has VM.FormerOwners.
func (s *state) keepsFromFormerOwners() bool { return !s.before(anySaleEndsFilters) }

// leaveOwner records in vm, which is the next version of old, what it keeps if its owner changes without a person's confirmation.
func (a *applier) leaveOwner(old, vm *VM) {
	seller := cmp.Or(old.Owner, old.LastOwner)
	if !a.keepsFromFormerOwners() || seller == "" || vm.Owner == old.Owner || vm.Life != old.Life {
		return
	}
	left := FormerOwner{Account: seller, LeftAt: a.Time(), LastBlock: a.lastBlock, Filtered: a.hasFilterAfter(old.Owner, 0)}
	var kept []*Block
	if isSale(old, vm) {
		vm.HandedOver, kept = a.index, a.MovableFilters(old.ID)
	}
	if vm.Owner != "" { // also without a sale: by way of a platform's tenant, a VM can reach another account in two steps that are none
		kept = slices.Concat(kept, a.heldBlocks(old, seller))
	}
	for _, b := range kept {
		if old.FormerOwnerOf(b) == "" {
			left.Blocks = append(left.Blocks, b.originalID())
		}
	}
	vm.FormerOwners = a.afterReturn(old, withFormerOwner(a.recentOwners(old), left), vm.Owner)
}

// recentOwners returns the former owners that still matter: the VM has kept something of them, or may soon return to them.
func (a *applier) recentOwners(vm *VM) []FormerOwner {
	return slices.DeleteFunc(slices.Clone(vm.FormerOwners), func(f FormerOwner) bool {
		return a.Time().Sub(f.LeftAt) > correctionTime && len(a.keptFrom(vm, &f)) == 0
	})
}

// withFormerOwner adds a former owner to a slice, which it may change.
func withFormerOwner(all []FormerOwner, f FormerOwner) []FormerOwner {
	at := formerIndex(all, f.Account)
	if at >= 0 {
		all[at].Filtered, all[at].Blocks = all[at].Filtered || f.Filtered, slices.Concat(all[at].Blocks, f.Blocks)
		return all
	}
	if idle := slices.IndexFunc(all, isIdle); idle >= 0 && len(all) >= manyFormerOwners {
		all = slices.Delete(all, idle, idle+1)
	}
	return append(all, f)
}

func isIdle(f FormerOwner) bool { return !f.Filtered && len(f.Blocks) == 0 }

// afterReturn returns the former owners of a VM that gets an owner, and may change the slice. If the VM returns to one of them, the later
// ones were mistakes. Of these it keeps only what was added while it was away.
func (a *applier) afterReturn(vm *VM, all []FormerOwner, owner string) []FormerOwner {
	at := formerIndex(all, owner)
	if at < 0 {
		return all
	}
	since := all[at].LastBlock
	rest := append([]FormerOwner(nil), all[:at]...)
	for _, f := range all[at+1:] {
		if f.Filtered = f.Filtered && a.hasFilterAfter(f.Account, since); len(a.keptFrom(vm, &f)) > 0 {
			rest = append(rest, f)
		}
	}
	return rest
}

// hasFilterAfter reports whether an account has an open filter with a number above last.
func (s *state) hasFilterAfter(account string, last uint64) bool {
	for b := range s.OpenOn(Target{ToAccount: account}) {
		if blockNumber(b) > last {
			return true
		}
	}
	return false
}

// settleOwners updates the former owners in vm, which is the next version of old. It returns the blocks that the caller must end, and
// those whose Holder it must make the VM's owner, once it has stored vm.
func (op DeclareVM) settleOwners(a *applier, old, vm *VM) (ended, adopted []*Block) {
	switch byStaff := !op.ByBilling && !isAutomatic(a.actor); {
	case !a.keepsFromFormerOwners():
	case !byStaff:
		a.leaveOwner(old, vm)
	case op.SameCustomer && vm.Owner == old.Owner && vm.Owner != "":
		vm.FormerOwners = nil
		adopted = slices.DeleteFunc(a.KeptBlocks(old), func(b *Block) bool { return b.Holder == nil })
	case op.NewCustomer, isSale(old, vm) && !op.SameCustomer:
		vm.FormerOwners = nil
		ended = slices.DeleteFunc(slices.Collect(a.OpenOn(Target{ToVM: old.ID})), func(b *Block) bool {
			if former := old.FormerOwnerOf(b); former != "" {
				return former == vm.Owner
			}
			return !isSale(old, vm)
		})
		for _, b := range a.KeptBlocks(old) {
			if b.Holder != nil {
				a.changedHands = append(a.changedHands, b.Target.Prefix)
			}
		}
		if len(old.FormerOwners) > 0 {
			vm.HandedOver = a.index
		}
	case vm.Owner != old.Owner:
		vm.FormerOwners = a.afterReturn(old, slices.Clone(old.FormerOwners), vm.Owner)
	}
	return ended, adopted
}

// adoptBlocks makes an account the Holder of blocks, unless it is that already.
func (a *applier) adoptBlocks(blocks []*Block, account string) {
	for _, listed := range blocks {
		if old, _ := a.Block(listed.ID); old.Holder.Account != account {
			b := *old
			b.Holder = &Holder{Account: account}
			a.changeBlock(old, &b, EventBlockChanged)
		}
	}
}

// moveFormerOwners lets a VM keep what the VM that it has replaced has kept.
func (a *applier) moveFormerOwners(from string, heir *VM) *VM {
	old, known := table.Get(&a.vms, []byte(from))
	if !known || old == heir || len(old.FormerOwners) == 0 {
		return heir
	}
	all := slices.Clone(old.FormerOwners)
	for _, f := range heir.FormerOwners {
		all = withFormerOwner(all, f)
	}
	a.setFormerOwners(old, nil)
	return a.setFormerOwners(heir, a.afterReturn(heir, all, heir.Owner))
}

func (a *applier) setFormerOwners(old *VM, all []FormerOwner) *VM {
	vm := new(*old)
	vm.FormerOwners = all
	return a.changeVM(old, vm, EventVMDeclared)
}

// releaseFormerVMs runs before an account gets a filter. If its earlier ones are over, and too old for an undo, nobody is asked about the
// VMs that have kept them any more, so the new one must not apply to these VMs.
func (a *applier) releaseFormerVMs(account string) {
	vms := slices.Collect(a.keepingFiltersOf(account))
	if len(vms) == 0 || a.hasFilterAfter(account, 0) {
		return
	}
	for b := range table.All(&a.over) {
		if b.Target.ToAccount == account && a.Time().Sub(b.LiftedAt) <= UndoWindow {
			return
		}
	}
	for _, vm := range vms {
		all := slices.Clone(vm.FormerOwners)
		all[formerIndex(all, account)].Filtered = false
		a.setFormerOwners(vm, all)
	}
}

// RestoreFormerOwners gives a VM the former owners that it has in a newer state than the restored one.
type RestoreFormerOwners struct {
	ID     string        `pb:"1"`
	Owners []FormerOwner `pb:"2"`
}

func (op RestoreFormerOwners) apply(a *applier) Result {
	vm, refused := a.registeredVM(op.ID, 0)
	if refused != nil {
		return Result{Err: refused}
	}
	var all []FormerOwner
	for _, f := range op.Owners {
		if refused := checkText("owners.account", f.Account, MaxNameBytes); refused != nil {
			return Result{Err: refused}
		}
		if f.Account != "" && f.Account != vm.Owner {
			f.LeftAt, f.LastBlock = utc(f.LeftAt), a.lastBlock // the copies of lost blocks have new numbers
			all = withFormerOwner(all, f)
		}
	}
	return Result{VM: a.setFormerOwners(vm, all)}
}
