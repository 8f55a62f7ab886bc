package api

import (
	"context"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
)

// A caller with the scope billing may read and write blocks with the reason unpaid on VMs and accounts, and set the owners of VMs. It may
// also set do_not_block_until of accounts, but not further ahead than Settings.BillingGrace allows. The table of routes says which routes
// it may use. The functions in this file check ops; those in vms/rights.go check fields.

// Billable reports whether the scope billing covers a block.
func Billable(b *fsm.Block) bool {
	return b.Reason == fsm.ReasonUnpaid && (b.Target.VM != "" || b.Target.Account != "")
}

// ReadsAll reports whether callers with the scope may read the whole state, apart from hidden fields. Billing may read a part of it.
func ReadsAll(scope fsm.Scope) bool { return Allows(scope, fsm.ScopeViewer) }

// MayRead reports whether callers with the scope may read a block. A caller with the scope billing learns of other blocks only that they
// exist.
func MayRead(scope fsm.Scope, b *fsm.Block) bool {
	return ReadsAll(scope) || scope == fsm.ScopeBilling && Billable(b)
}

// CallerMayRead reports whether the caller may read a block.
func CallerMayRead(ctx context.Context, b *fsm.Block) bool { return MayRead(CallerOf(ctx).Scope, b) }

// NotBillable returns the problem for a caller with the scope billing who asks for something that needs another scope. location is where
// the request has the reason or id; "" if there is no single place.
func NotBillable(c *Caller, needed fsm.Scope, location string, value any) *wire.Problem {
	p := Refuse(wire.CodeForbidden,
		"%s has role %q, which is for blocks of the reason unpaid on VMs and accounts, and for owners of VMs; this needs %s",
		c.Actor, c.Scope, scopesThat(Covering(needed)))
	if location == "" {
		return p
	}
	p.Errors = []wire.FieldError{{Location: location, Message: "is not for the role billing", Value: Echo(value)}}
	return p
}

// Permit returns why the caller may not do an op, nil if it may. find looks up a block. Reason and target of a block never change, and its
// id is never reused, so the result is still right when the op is applied. It refuses every op of the scope support, for which
// only Shared.PermitWrite has the state that it takes to decide.
func Permit(c *Caller, op fsm.Op, find func(id string) (*fsm.Block, error)) error {
	switch {
	case Allows(c.Scope, fsm.ScopeOperator): // authorize has checked the scope of the route
		return nil
	case c.ID != "": // see Callers
		return permitKeyed(c, op)
	case c.Scope != fsm.ScopeBilling:
		return TooNarrow(c, "this", Covering(fsm.ScopeOperator))
	}
	one := func(id string) error {
		b, err := find(id)
		if err != nil {
			return err
		}
		if !Billable(b) {
			return NotBillable(c, fsm.ScopeOperator, "", nil)
		}
		return nil
	}
	switch op := op.(type) {
	case fsm.AddBlock:
		switch {
		case op.Target.VM == "" && op.Target.Account == "":
			return NotBillable(c, fsm.ScopeOperator, "body.target", op.Target.String())
		case op.Reason != fsm.ReasonUnpaid:
			return NotBillable(c, fsm.ScopeOperator, "body.reason", op.Reason)
		case op.RedirectTo.IsValid():
			// A redirect could send a customer's visitors to any server.
			return NotBillable(c, fsm.ScopeOperator, "body.redirect_to", op.RedirectTo.String())
		case op.Force:
			return NotBillable(c, fsm.ScopeAdmin, "body.force", true)
		}
		return nil
	case fsm.LiftReason:
		switch {
		case op.Target.VM == "" && op.Target.Account == "":
			return NotBillable(c, fsm.ScopeOperator, "", nil)
		case op.Reason != fsm.ReasonUnpaid:
			return NotBillable(c, fsm.ScopeOperator, "", nil)
		}
		return nil
	case fsm.LiftBlock:
		return one(op.ID)
	case fsm.Unblock: // the routes have checked the rest
		return one(op.ID)
	case fsm.UndoUnblock:
		return one(op.ID)
	case fsm.PatchBlock:
		if b, err := find(op.ID); err == nil && op.StartsAt != nil && b.State == fsm.BlockPending && op.StartsAt.Before(b.GraceUntil()) {
			return NotBillable(c, fsm.ScopeOperator, "body.starts_at", nil) // staff have granted a grace period
		}
		return one(op.ID)
	case fsm.GrantExemption:
		if op.From.On.AllVMs {
			return nil // the route has checked that these are for sale
		}
	case fsm.EndExemption:
		return nil // the route has checked that it is the caller's own
	case fsm.PutAccount:
		if op.KeepNote {
			return nil // the route has checked the time
		}
	case fsm.DeclareVM:
		if op.OwnerOnly {
			return nil
		}
	case fsm.PutObject:
		if soldByBilling(op.Kind) {
			return nil
		}
	case fsm.DeleteObject:
		if soldByBilling(op.Kind) {
			return nil
		}
	}
	return NotBillable(c, fsm.ScopeOperator, "", nil) // fail closed, also for ops that are added later
}

// soldByBilling reports whether the scope billing may write objects of this kind. Their routes may restrict it further.
func soldByBilling(name string) bool {
	kind, declared := objects.Lookup(name)
	return declared && kind.Access.BillingWrites
}

// Finder returns the function with which Permit looks up blocks. A block that this node does not know may have been created on another
// node a moment ago. So the first such block of a request causes a strong read.
func (s *Shared) Finder(ctx context.Context) func(id string) (*fsm.Block, error) {
	v, strong := s.Opts.Backend.View(), false
	return func(id string) (*fsm.Block, error) {
		if _, known := v.Block(id); !known && !strong {
			now, err := s.StrongView(ctx)
			if err != nil {
				return nil, err
			}
			v, strong = now, true
		}
		return FindBlock(v, id)
	}
}

// FindBlock returns the block with an id, or the problem to answer with.
func FindBlock(v *fsm.View, id string) (*fsm.Block, error) {
	b, ok := v.Block(id)
	if !ok {
		return nil, NotFound("path.id", id, "no such block; blocks that are over are forgotten after a time", "there is no block %q", id)
	}
	return b, nil
}
