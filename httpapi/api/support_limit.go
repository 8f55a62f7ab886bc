package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// supportCustomersPerHour limits what a stolen login with the scope support, or a script with a bug, can do.
const supportCustomersPerHour = 60

// supportHour has the customers that one login has changed within the last hour.
type supportHour struct {
	// Changed has the time of the last change, by the shortHash of the customer. The names themselves could exceed the size of an object.
	Changed map[string]time.Time `json:"changed"`
}

func shortHash(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

// countChange counts the customer whom a permitted op changes, if the caller has the scope support.
func (s *Shared) countChange(ctx context.Context, op fsm.Op) error {
	if CallerOf(ctx).Scope != fsm.ScopeSupport {
		return nil
	}
	return s.Fleet().CountCustomer(ctx, changedBySupport(s.Opts.Backend.View(), op))
}

// changedBySupport returns the VM, account or outside address that an op changes. It knows the ops that supportRules permit.
func changedBySupport(v *fsm.View, op fsm.Op) fsm.Target {
	var block string
	switch op := op.(type) {
	case fsm.AddBlock:
		return op.Target.Receiver()
	case fsm.GrantExemption:
		return op.Subject
	case fsm.Batch:
		return changedBySupport(v, op.Ops[0])
	case fsm.PutObject:
		stored, _ := shared.Quotas.Object(v, op.ID)
		owner := shared.Quotas.Owner(stored)
		return fsm.Target{VM: owner.VM, Account: owner.Account}
	case fsm.PatchBlock:
		block = op.ID
	case fsm.LiftBlock:
		block = op.ID
	case fsm.Unblock:
		block = op.ID
	case fsm.UndoUnblock:
		block = op.ID
	}
	if b, known := v.Block(block); known {
		return b.Target.Receiver()
	}
	return fsm.Target{}
}

// accountOf returns the account that a target names or that owns its VM, "" if there is none.
func accountOf(v *fsm.View, t fsm.Target) string {
	if vm, refused := v.ResolveVM("vm", t.VM); t.VM != "" && refused == nil {
		return vm.Owner
	}
	return t.Account
}

// customerOf names the customer of a target. A VM without an owner, and an outside address, count as customers of their own.
func customerOf(v *fsm.View, t fsm.Target) string {
	if account := accountOf(v, t); account != "" {
		return "account " + account
	}
	if vm, refused := v.ResolveVM("vm", t.VM); t.VM != "" && refused == nil {
		return "VM " + vm.ID
	}
	return t.String()
}

// CountCustomer counts the customer of a VM, an account or an address towards the hourly limit of a caller with the scope support, and
// refuses one too many. It does nothing for other callers. Propose calls it, so only a handler that proposes nothing has to.
//
// The count is committed before the change, on condition that it is still the one that was read. So concurrent requests can't exceed the
// limit, on whichever nodes they arrive.
func (f Fleet) CountCustomer(ctx context.Context, t fsm.Target) error {
	c := CallerOf(ctx)
	if c.Scope != fsm.ScopeSupport {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.s.Opts.ProposeTimeout)
	defer cancel()
	for ctx.Err() == nil {
		v, err := f.s.StrongView(ctx)
		if err != nil {
			return err
		}
		op, refused := countInHour(v, c.Actor, customerOf(v, t), f.s.Clock())
		if refused != nil {
			return refused
		}
		// Not by Send, which would take this command for the request's change, and so prevent a retry of the handler after a conflict.
		res, err := f.s.Opts.Backend.Propose(ctx, f.s.Command(ctx, "", op))
		switch {
		case errors.Is(err, fsm.ErrUnknown), isConflict(res): // the next round reads what has happened
		case err != nil:
			return f.s.OutcomeProblem(err, "", false)
		case res.Err != nil:
			return Refusal(res.Err, Fields{})
		default:
			return nil
		}
	}
	return f.s.OutcomeProblem(fsm.ErrUnavailable, "", false)
}

// countInHour returns the op that adds a customer to an actor's hour, or the refusal if that is full.
func countInHour(v *fsm.View, actor, customer string, now time.Time) (fsm.Op, *wire.Problem) {
	id, key := shortHash(actor), shortHash(customer)
	stored, exists := kindSupportHour.Object(v, id)
	hour, _ := kindSupportHour.Decode(stored)
	changed := map[string]time.Time{}
	for k, at := range hour.Changed {
		if k != key && now.Sub(at) < time.Hour {
			changed[k] = at
		}
	}
	if len(changed) >= supportCustomersPerHour {
		oldest := slices.MinFunc(slices.Collect(maps.Values(changed)), time.Time.Compare)
		return nil, Refuse(wire.CodeTooMany, "%s has changed %d customers within an hour, which is the limit for the role support; "+
			"try again in %d min, or ask an operator", actor, len(changed), oldest.Add(time.Hour).Sub(now)/time.Minute+1)
	}
	changed[key] = now.UTC().Truncate(time.Second)
	op := kindSupportHour.Put(id, supportHour{Changed: changed}, stored)
	op.IfMissing = !exists
	return op, nil
}
