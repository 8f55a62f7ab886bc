package vms

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/objects/shared"
)

// Some fields of a VM or an account need another scope than the route that writes them. The functions in this file refuse only changes of
// these fields, so that callers can send back what is set. They compare the request with the state of this node, which may be a moment old.

// mayProtect refuses a change of do_not_block_until, unless may is true for the scope of the caller.
func mayProtect(c *api.Caller, before, after time.Time, may func(api.Scope) bool) *wire.Problem {
	if p := api.CheckTime("body.do_not_block_until", after); p != nil {
		return p
	}
	if before.Equal(after) || may(c.Scope) {
		return nil
	}
	return api.ProblemAt(wire.CodeForbidden, wire.FieldError{Location: "body.do_not_block_until", Message: "send what is set",
		Value: after.Format(time.RFC3339)},
		"%s", api.TooNarrow(c, "to change do_not_block_until", may))
}

// mayPostpone is mayProtect for an account. An admin may set any time. The scope billing may change the time only if neither the old nor
// the new one is further ahead than the settings allow.
func (s *Resource) mayPostpone(c *api.Caller, before, after time.Time) *wire.Problem {
	settings := s.Opts.Backend.View().Settings()
	limit := s.Now().Add(settings.BillingPostpones())
	p := mayProtect(c, before, after, func(granted api.Scope) bool {
		return granted == api.ScopeAdmin || granted == api.ScopeBilling && !before.After(limit) && !after.After(limit)
	})
	if p != nil && c.Scope == api.ScopeBilling {
		p.Detail += "; billing may choose and change times until " + limit.UTC().Format(time.RFC3339) + ", see billing_grace in the settings"
	}
	return p
}

// mayDeclare refuses changes of a VM that the caller may not make. For the scope billing, it reduces the op to a change of the owner.
func mayDeclare(c *api.Caller, v *fsm.View, past api.Past, op *fsm.DeclareVM, now time.Time) *wire.Problem {
	vm, known := v.VM(op.ID)
	if !known {
		vm = &fsm.VM{}
	}
	if c.Scope == api.ScopeBilling {
		if p := mayOwn(c, v, past, vm, op); p != nil || op.Owner == vm.Owner {
			return p
		}
		return api.MayCutOff(v, past, op.Owner, now)
	}
	if p := mayBind(c, vm.SourceGuard, op.SourceGuard); p != nil {
		return p
	}
	if p := mayProtect(c, vm.DoNotBlockUntil, op.DoNotBlockUntil, api.Covering(api.ScopeAdmin)); p != nil {
		return p
	}
	if _, guarded := v.GuardedVMs()[op.ID]; guarded {
		return mayGuard(c, vm.Declared, op.Addresses)
	}
	return nil
}

// mayOwn lets billing change the owner of a VM and nothing else. It refuses even that if the old or the new owner is blocked for a reason
// other than unpaid, because that would free the VM or cut it off. The same holds if one of them has a policy of its own, unless the VM is
// new.
func mayOwn(c *api.Caller, v *fsm.View, past api.Past, vm *fsm.VM, op *fsm.DeclareVM) *wire.Problem {
	switch {
	case op.Name != "" && op.Name != vm.Name:
		return api.NotBillable(c, api.ScopeOperator, "body.name", op.Name)
	case len(op.Addresses) > 0 && !sameAddresses(op.Addresses, vm.Declared):
		return api.NotBillable(c, api.ScopeOperator, "body.addresses", nil)
	case !op.DoNotBlockUntil.IsZero() && !op.DoNotBlockUntil.Equal(vm.DoNotBlockUntil):
		return api.NotBillable(c, api.ScopeAdmin, "body.do_not_block_until", op.DoNotBlockUntil.Format(time.RFC3339))
	}
	if p := mayBind(c, vm.SourceGuard, op.SourceGuard); p != nil {
		return p
	}
	for _, account := range []string{vm.ConfirmedOwner(), op.Owner} {
		if account == "" || vm.Owner == op.Owner {
			continue
		}
		for b := range v.OpenOn(fsm.Target{Account: account}) {
			if !api.Billable(b) {
				return api.ProblemAt(wire.CodeForbidden,
					wire.FieldError{Location: "body.owner", Message: "is or was an account that is blocked for another reason", Value: op.Owner},
					"account %s is blocked for another reason; %s", account,
					api.TooNarrow(c, "to give it a VM or take one from it", api.Covering(api.ScopeOperator)))
			}
		}
		if hasPolicy(v, account) && hadOwner(v, past, vm) && vm.Predecessor == nil {
			field := wire.FieldError{Location: "body.owner", Message: "is or was an account with a policy of its own", Value: op.Owner}
			return api.ProblemAt(wire.CodeForbidden, field, "account %s has a policy of its own, which says what follows an incident; %s",
				account, api.TooNarrow(c, "to choose for which VMs it counts", api.Covering(api.ScopeOperator)))
		}
	}
	if op.Owner != vm.Owner && holdsBlockedAddress(v, vm) {
		field := wire.FieldError{Location: "body.owner", Message: "would end a block on an address of the VM", Value: op.Owner}
		return api.ProblemAt(wire.CodeForbidden, field, "an address of VM %s is blocked while its owner has it; %s",
			vm.ID, api.TooNarrow(c, "to change the owner", api.Covering(api.ScopeOperator)))
	}
	*op = fsm.DeclareVM{ID: op.ID, Owner: op.Owner, IfRevision: op.IfRevision, OwnerOnly: true}
	return nil
}

// holdsBlockedAddress reports whether a sale of the VM would end a block on one of its addresses, see fsm.Block.Holder.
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
func hadOwner(v *fsm.View, past api.Past, vm *fsm.VM) bool {
	return vm.Owner != "" || slices.ContainsFunc(past.ChangedHands(v, fsm.Target{VM: vm.ID}), func(t wire.Tenancy) bool {
		return t.VM == vm.ID && t.Owner != ""
	})
}

// mayGuard refuses a change of a protected VM's addresses by a caller who may not set guards, because the new addresses could not be
// blocked any more.
func mayGuard(c *api.Caller, before, after []netip.Prefix) *wire.Problem {
	if api.Allows(c.Scope, api.ScopeAdmin) || sameAddresses(before, after) {
		return nil
	}
	return api.ProblemAt(wire.CodeForbidden,
		wire.FieldError{Location: "body.addresses", Message: "only an admin may change them; send what is set"},
		"%s", api.TooNarrow(c, "to change the addresses of a protected VM", api.Covering(api.ScopeAdmin)))
}

func sameAddresses(a, b []netip.Prefix) bool {
	other := func(in []netip.Prefix) func(netip.Prefix) bool {
		return func(p netip.Prefix) bool { return !slices.Contains(in, p) }
	}
	return !slices.ContainsFunc(a, other(b)) && !slices.ContainsFunc(b, other(a))
}

// mayBind refuses a change of source_guard by a caller without the scope admin, which is also needed to change this setting for the fleet.
func mayBind(c *api.Caller, before, after fsm.SourceGuard) *wire.Problem {
	if after == "" || after == cmp.Or(before, fsm.SourceReset) || api.Allows(c.Scope, api.ScopeAdmin) {
		return nil
	}
	return api.ProblemAt(wire.CodeForbidden,
		wire.FieldError{Location: "body.source_guard", Message: "only an admin may change it; leave it out", Value: string(after)},
		"%s", api.TooNarrow(c, "to change source_guard", api.Covering(api.ScopeAdmin)))
}
