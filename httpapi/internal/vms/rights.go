package vms

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Some fields of a VM or an account need another scope than the route that writes them. The functions in this file refuse only changes of
// these fields, so that callers can send back what is set. They compare the request with the state of this node, which may be a moment old.

// mayProtect refuses a change of do_not_block_until, unless may is true for the scope of the caller.
func mayProtect(c *api.Caller, before, after time.Time, may func(fsm.Scope) bool) *wire.Problem {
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
	p := mayProtect(c, before, after, func(granted fsm.Scope) bool {
		return granted == fsm.ScopeAdmin || granted == fsm.ScopeBilling && !before.After(limit) && !after.After(limit)
	})
	if p != nil && c.Scope == fsm.ScopeBilling {
		p.Detail += "; billing may choose and change times until " + limit.UTC().Format(time.RFC3339) + ", see billing_grace in the settings"
	}
	return p
}

// mayDeclare refuses changes of a VM that the caller may not make. For the scope billing, it reduces the op to a change of the owner.
func (s *Resource) mayDeclare(ctx context.Context, v *fsm.View, op *fsm.DeclareVM) *wire.Problem {
	c := api.CallerOf(ctx)
	vm, known := v.VM(op.ID)
	if !known {
		vm = &fsm.VM{}
	}
	if c.Scope == fsm.ScopeBilling {
		if p := mayOwn(c, vm, op); p != nil || op.KeepOwner {
			return p
		}
		op.ByBilling, op.SameService = true, keepsService(v, vm, op.Owner)
		return s.NewMistakeCheck(ctx, v).OwnerRefusal(vm, op.Owner, op.SameService)
	}
	if p := mayBind(c, vm.SourceGuard, op.SourceGuard); p != nil {
		return p
	}
	if p := mayProtect(c, vm.DoNotBlockUntil, op.DoNotBlockUntil, api.Covering(fsm.ScopeAdmin)); p != nil && !op.KeepDoNotBlock {
		return p
	}
	if _, guarded := v.ProtectedVMs()[op.ID]; guarded && !op.KeepAddresses {
		return mayChangeProtectedAddresses(c, vm.Declared, op.Addresses)
	}
	return nil
}

// keepsService reports whether a VM goes to another owner with its service: it has a live one, and that owner has no order of their own.
func keepsService(v *fsm.View, vm *fsm.VM, owner string) (keeps bool) {
	for _, s := range syncstate.ServicesOf(v, vm.ID) {
		switch {
		case s.State == syncstate.Ended:
		case s.Client == owner:
			return false
		case s.VM == vm.ID && s.WasBoundTo(vm) && vm.State != fsm.VMGone: // the owner may be meant for the next VM with this id
			keeps = true
		}
	}
	return keeps
}

// mayOwn lets billing change the owner of a VM and nothing else.
func mayOwn(c *api.Caller, vm *fsm.VM, op *fsm.DeclareVM) *wire.Problem {
	switch {
	case op.SameCustomer:
		return api.NotBillable(c, fsm.ScopeOperator, "body.same_customer", true)
	case op.NewCustomer:
		return api.NotBillable(c, fsm.ScopeOperator, "body.new_customer", true)
	case op.Name != "" && op.Name != vm.Name:
		return api.NotBillable(c, fsm.ScopeOperator, "body.name", op.Name)
	case len(op.Addresses) > 0 && !sameAddresses(op.Addresses, vm.Declared):
		return api.NotBillable(c, fsm.ScopeOperator, "body.addresses", nil)
	case !op.DoNotBlockUntil.IsZero() && !op.DoNotBlockUntil.Equal(vm.DoNotBlockUntil):
		return api.NotBillable(c, fsm.ScopeAdmin, "body.do_not_block_until", op.DoNotBlockUntil.Format(time.RFC3339))
	}
	if p := mayBind(c, vm.SourceGuard, op.SourceGuard); p != nil {
		return p
	}
	*op = fsm.DeclareVM{ID: op.ID, Owner: op.Owner, IfRevision: op.IfRevision, OwnerOnly: true, KeepOwner: op.KeepOwner}
	return nil
}

// mayChangeProtectedAddresses refuses a change of a protected VM's addresses by a caller who may not set guards, because the new addresses
// could not be blocked any more.
func mayChangeProtectedAddresses(c *api.Caller, before, after []netip.Prefix) *wire.Problem {
	if api.Allows(c.Scope, fsm.ScopeAdmin) || sameAddresses(before, after) {
		return nil
	}
	return api.ProblemAt(wire.CodeForbidden,
		wire.FieldError{Location: "body.addresses", Message: "only an admin may change them; send what is set"},
		"%s", api.TooNarrow(c, "to change the addresses of a protected VM", api.Covering(fsm.ScopeAdmin)))
}

func sameAddresses(a, b []netip.Prefix) bool {
	other := func(in []netip.Prefix) func(netip.Prefix) bool {
		return func(p netip.Prefix) bool { return !slices.Contains(in, p) }
	}
	return !slices.ContainsFunc(a, other(b)) && !slices.ContainsFunc(b, other(a))
}

// mayBind refuses a change of source_guard by a caller without the scope admin, which is also needed to change this setting for the fleet.
func mayBind(c *api.Caller, before, after fsm.AntiSpoofing) *wire.Problem {
	if after == "" || after == cmp.Or(before, fsm.SourceReset) || api.Allows(c.Scope, fsm.ScopeAdmin) {
		return nil
	}
	return api.ProblemAt(wire.CodeForbidden,
		wire.FieldError{Location: "body.source_guard", Message: "only an admin may change it; leave it out", Value: string(after)},
		"%s", api.TooNarrow(c, "to change source_guard", api.Covering(fsm.ScopeAdmin)))
}
