package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// A caller with the scope support solves the tickets of docs/guides/support.md. The table of routes says which routes it may use, and the
// files support*.go which ops. DESIGN.md has the reasons.

// PermitWrite returns why the caller may not do an op, nil if it may. It is Permit for all scopes, including support.
func (s *Shared) PermitWrite(ctx context.Context, in WriteInput, op fsm.Op) error {
	c := CallerOf(ctx)
	if c.Scope != fsm.ScopeSupport {
		return Permit(c, op, s.Finder(ctx))
	}
	v, err := s.StrongView(ctx)
	if err != nil {
		return err
	}
	rules := supportRules{caller: c, view: v, now: s.Clock()}
	if in.force {
		return rules.refuse("use force")
	}
	return rules.permit(op)
}

// supportRules decides what a caller with the scope support may do. It never tries an op on the state, because an op that fails there
// could succeed a moment later, unchecked.
type supportRules struct {
	caller *Caller
	view   *fsm.View
	now    time.Time
}

// refuse returns the problem for something that needs an operator. what continues the sentence "support can't".
func (r supportRules) refuse(what string) error {
	return Refuse(wire.CodeForbidden, "%s has role %q, which can't %s; ask an operator", r.caller.Actor, r.caller.Scope, what)
}

func (r supportRules) permit(op fsm.Op) error {
	switch op := op.(type) {
	case fsm.AddBlock:
		return r.addFilter(op)
	case fsm.PatchBlock:
		return r.withBlock(op.ID, func(b *fsm.Block) error { return r.editFilter(b, op) })
	case fsm.LiftBlock:
		return r.withBlock(op.ID, r.lift)
	case fsm.Unblock:
		return r.withBlock(op.ID, func(b *fsm.Block) error { return r.unblock(b, op) })
	case fsm.UndoUnblock: // the route has checked that the unblock was the caller's own
		return r.withBlock(op.ID, r.lift)
	case fsm.GrantExemption:
		return r.grant(op)
	case fsm.Batch:
		return r.falseAlarm(op)
	case fsm.PutObject: // of the routes that write quotas, only the one that adds traffic admits support
		if op.Kind == shared.Quotas.Name() && op.IfRevision != 0 {
			return nil
		}
	}
	return r.refuse("do this") // fail closed, also for ops that are added later
}

func (r supportRules) withBlock(id string, check func(*fsm.Block) error) error {
	b, err := FindBlock(r.view, id)
	if err != nil {
		return err
	}
	return check(b)
}

func isCustomer(t fsm.Target) bool { return t.VM != "" || t.Account != "" }

// lift checks that the role may end a block.
func (r supportRules) lift(b *fsm.Block) error {
	switch {
	case b.BySupport:
		return nil
	case b.IsFilter():
		return r.refuse("lift a filter that another role has made")
	case b.Reason != fsm.ReasonUnpaid && b.Reason != fsm.ReasonAbuse:
		return r.refuse("lift a block for the reason " + b.Reason)
	case !isCustomer(b.Target):
		return r.refuse("lift a block that is on neither a VM nor an account")
	case b.Reason == fsm.ReasonAbuse && r.concernsChildAbuse(b):
		return r.refuse("lift a block during a case of child abuse")
	}
	return nil
}

// concernsChildAbuse reports whether a block may answer such a case. Staff's blocks don't name their case, so any open one counts.
func (r supportRules) concernsChildAbuse(b *fsm.Block) bool {
	const kind = incident.Reported + "child_abuse"
	if b.Incident == kind {
		return true
	}
	incidents := slices.Collect(shared.Incidents.OfVM(r.view, b.Target.VM))
	incidents = slices.AppendSeq(incidents, shared.Incidents.OfAccount(r.view, accountOf(r.view, b.Target)))
	for _, i := range shared.Incidents.Each(slices.Values(incidents)) {
		if i.Kind == kind && i.Ended == nil {
			return true
		}
	}
	return false
}

// unblock checks a lift, or time to pay. A pause of any other block would be an exemption, which also holds against later blocks.
func (r supportRules) unblock(b *fsm.Block, op fsm.Unblock) error {
	until := r.endOf(op.Until, op.Duration)
	switch err := r.lift(b); {
	case err != nil:
		return err
	case !op.At.IsZero():
		return r.refuse("plan the end of a block")
	case until.IsZero() && len(op.Only) == 0:
		return nil
	case b.Reason != fsm.ReasonUnpaid:
		return r.refuse("unblock for a while or in part, unless the reason is unpaid")
	case until.IsZero(), until.Sub(r.now) > cmp.Or(r.view.Settings().OperatorGrace, fsm.DefaultOperatorGrace):
		return r.refuse("give so much time to pay")
	}
	subject := b.Target
	if len(op.Only) > 0 {
		subject = op.Only[0]
	}
	if len(op.Only) > 1 || !isCustomer(subject) {
		return r.refuse("give time to pay to anything but one VM or account")
	}
	shortened := func(e *fsm.Exemption) bool { return e.AppliesTo(b) && outlasts(e, until) }
	if slices.ContainsFunc(r.view.ExemptionsOn(subject), shortened) {
		return r.refuse("shorten the time to pay")
	}
	return nil
}

// endOf returns the end that an op gives as a time or as a duration, zero if it has none.
func (r supportRules) endOf(at time.Time, d time.Duration) time.Time {
	if d != 0 {
		return r.now.Add(d)
	}
	return at
}

// outlasts reports whether an exemption ends after a time. A zero time means never.
func outlasts(e *fsm.Exemption, end time.Time) bool {
	return !end.IsZero() && (e.EndsAt.IsZero() || e.EndsAt.After(end))
}
