package api

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// OwnerRefusal returns why a caller with the scope billing may not give a VM to an owner, or nil. It refuses if the old or the new owner
// is blocked for a reason other than unpaid, because the change would free the VM or cut it off. The same holds if one of them has a
// policy of its own, unless the VM is new. sameService is as in fsm.DeclareVM.
func (p *MistakeCheck) OwnerRefusal(vm *fsm.VM, owner string, sameService bool) *wire.Problem {
	c, v := p.caller, p.view
	if c.Scope != fsm.ScopeBilling || owner == vm.Owner {
		return nil
	}
	for _, account := range []string{vm.ConfirmedOwner(), owner} {
		if account == "" {
			continue
		}
		for b := range v.OpenOn(fsm.Target{Account: account}) {
			if !Billable(b) && !p.isNewFor(vm, b) {
				return ProblemAt(wire.CodeForbidden,
					wire.FieldError{Location: "body.owner", Message: "is or was an account that is blocked for another reason", Value: owner},
					"account %s is blocked for another reason; %s", account,
					TooNarrow(c, "to give it a VM or take one from it", Covering(fsm.ScopeOperator)))
			}
		}
		if hasPolicy(v, account) && hadOwner(v, p.past, vm) && vm.Predecessor == nil {
			field := wire.FieldError{Location: "body.owner", Message: "is or was an account with a policy of its own", Value: owner}
			return ProblemAt(wire.CodeForbidden, field, "account %s has a policy of its own, which says what follows an incident; %s",
				account, TooNarrow(c, "to choose for which VMs it counts", Covering(fsm.ScopeOperator)))
		}
	}
	if !sameService && holdsBlockedAddress(v, vm) { // with its service, the VM takes the block along
		field := wire.FieldError{Location: "body.owner", Message: "would take a blocked address from its holder", Value: owner}
		return ProblemAt(wire.CodeForbidden, field, "an address of VM %s is blocked while its owner has it; %s",
			vm.ID, TooNarrow(c, "to change the owner", Covering(fsm.ScopeOperator)))
	}
	if why := endsRestriction(v, vm, sameService); why != "" {
		field := wire.FieldError{Location: "body.owner", Message: "would end a response to abuse", Value: owner}
		return ProblemAt(wire.CodeForbidden, field, "VM %s %s; %s", vm.ID, why, TooNarrow(c, "to change the owner", Covering(fsm.ScopeOperator)))
	}
	return p.mayCutOff(vm, owner)
}

// BlockEndedByTransfer says which block for a reason other than unpaid would stop applying to a VM if it got another owner, or returns "".
// sameService is as in fsm.DeclareVM.
func BlockEndedByTransfer(v *fsm.View, vm *fsm.VM, sameService bool) string {
	if owner := vm.ConfirmedOwner(); owner != "" {
		for b := range v.OpenOn(fsm.Target{Account: owner}) {
			if b.Reason != fsm.ReasonUnpaid {
				return "account " + owner + " is blocked for another reason"
			}
		}
	}
	if !sameService && holdsBlockedAddress(v, vm) {
		return "one of its addresses is blocked while its owner has it"
	}
	if why := endsRestriction(v, vm, sameService); why != "" {
		return "it " + why
	}
	return ""
}

// newVMTime is how long a VM may wait for its first owner. Some billing systems report only once a day.
const newVMTime = 48 * time.Hour

// isNewFor reports whether a VM has never had an owner, and is recent or younger than a block. Only such a VM may join a blocked account.
func (p *MistakeCheck) isNewFor(vm *fsm.VM, b *fsm.Block) bool {
	if vm.Predecessor != nil {
		return vm.ConfirmedOwner() == ""
	}
	return vm.Owner == "" && vm.LastOwner == "" && (vm.Life > b.Index || p.now.Sub(vm.AppearedAt) < newVMTime)
}

// endsRestriction says why another owner would end a policy's block on a VM, or returns "".
func endsRestriction(v *fsm.View, vm *fsm.VM, sameService bool) string {
	if cmp.Or(vm.Owner, vm.LastOwner) == "" || vm.Predecessor != nil {
		return ""
	}
	for policy := range shared.Policies.OfVM(v, vm.ID) {
		for b := range v.OpenOn(fsm.Target{VM: vm.ID}) {
			if b.Actor == "policy:"+policy.ID && !sameService {
				return "is blocked by a policy of its own, which would end"
			}
		}
	}
	return ""
}

// holdsBlockedAddress reports whether an address of a VM is blocked while its owner has it, see fsm.Block.Holder. Another owner would
// end such a block, or be cut off by it until staff decide.
func holdsBlockedAddress(v *fsm.View, vm *fsm.VM) bool {
	owner := vm.ConfirmedOwner()
	return owner != "" && slices.ContainsFunc(vm.HeldAddresses(), func(p netip.Prefix) bool {
		return slices.ContainsFunc(v.OpenOnAddresses(p), func(b *fsm.Block) bool { return b.Holder != nil && b.Holder.Account == owner })
	})
}

// hasPolicy reports whether there is a policy for the VMs of one account.
func hasPolicy(v *fsm.View, account string) bool {
	for range shared.Policies.OfAccount(v, account) {
		return true
	}
	return false
}

// hadOwner reports whether a VM has an owner, or had one lately. Billing may choose the first owner of a new VM, even an account with a
// policy.
func hadOwner(v *fsm.View, past Past, vm *fsm.VM) bool {
	if !vm.IDReusedAt.IsZero() { // the history also has the owners of earlier VMs with this id
		return vm.Owner != "" || vm.LastOwner != ""
	}
	return vm.Owner != "" || slices.ContainsFunc(past.ChangedHands(v, fsm.Target{VM: vm.ID}), func(t wire.Tenancy) bool {
		return t.VM == vm.ID && t.Owner != ""
	})
}
