package blocks

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// The shortest prefixes that an operator may exempt, for IPv4 and IPv6.
const widestExempt4, widestExempt6 = 16, 32

func grantOp(c *api.Caller, v *fsm.View, r *wire.ExemptionRequest) (op fsm.GrantExemption, p *wire.Problem) {
	op = fsm.GrantExemption{EndsAt: r.Until, Note: r.Note}
	if r.Subject.List != "" || r.Subject.AllVMs || r.Subject == (wire.Target{}) {
		return op, api.RefuseField("body.subject", r.Subject, "want exactly one of vm, account and prefix")
	}
	if op.Subject, p = api.ParseTarget("body.subject", r.Subject); p != nil {
		return op, p
	}
	prefix := op.Subject.Prefix
	wide := prefix.IsValid() && (prefix.Bits() < widestExempt4 || prefix.Addr().Is6() && prefix.Bits() < widestExempt6)
	if wide && (len(r.Ports) > 0 || !api.Allows(c.Scope, fsm.ScopeAdmin)) {
		return op, api.RefuseField("body.subject.prefix", r.Subject.Prefix,
			"is too wide: at most /%d for IPv4, and /%d for IPv6", widestExempt4, widestExempt6)
	}
	if op.From, p = causeIn(v, r); p != nil {
		return op, p
	}
	op.From.ExceptLegal = c.Scope == fsm.ScopeSupport && op.From.On.AllVMs
	op.Duration, p = exemptionLength(&r.ExemptionChange)
	return op, p
}

func exemptionLength(c *wire.ExemptionChange) (time.Duration, *wire.Problem) {
	length, p := api.ParseDuration("body.duration", c.Duration)
	return length, cmp.Or(p, api.CheckTime("body.until", c.Until))
}

func causeIn(v *fsm.View, r *wire.ExemptionRequest) (c fsm.Cause, p *wire.Problem) {
	given := []bool{r.Reason != "", r.List != "", len(r.Ports) > 0, r.Incident != "", r.Bans}
	_, _, isList := v.List(r.List)
	switch {
	case len(slices.DeleteFunc(given, func(set bool) bool { return !set })) != 1:
		return c, api.RefuseField("body", nil, "want exactly one of reason, list, ports, incident and bans")
	case r.Direction != "" && len(r.Ports) == 0:
		return c, api.RefuseField("body.direction", r.Direction, "goes with ports")
	case r.Bans && r.Subject.Prefix == "":
		return c, api.RefuseField("body.bans", true, "is for an address or a prefix, because VMs can't be banned")
	case r.List != "" && !isList:
		return c, api.RefuseField("body.list", r.List, "there is no such list")
	case r.Incident != "":
		return fsm.Cause{Incident: r.Incident}, checkIncident(r)
	case r.Bans:
		return fsm.Cause{Reason: fsm.ReasonAttack}, nil
	case len(r.Ports) > 0:
		return openPorts(r)
	}
	return fsm.Cause{Reason: r.Reason, On: fsm.Target{List: r.List}}, nil
}

func checkIncident(r *wire.ExemptionRequest) *wire.Problem {
	if kinds := shared.IncidentKinds(); !slices.Contains(kinds, r.Incident) {
		return api.RefuseField("body.incident", r.Incident, "is not a kind of incident; want one of %s", strings.Join(kinds, ", "))
	}
	if r.Subject.Prefix != "" {
		return api.RefuseField("body.incident", r.Incident, "is for a VM or an account")
	}
	return nil
}

func openPorts(r *wire.ExemptionRequest) (fsm.Cause, *wire.Problem) {
	c := fsm.Cause{On: fsm.Target{AllVMs: true}, Direction: cmp.Or(fsm.Direction(r.Direction), fsm.Out)}
	for i, port := range r.Ports {
		open, err := api.ParsePort(port)
		if err != nil {
			return c, api.RefuseField("body.ports["+strconv.Itoa(i)+"]", port.String(), "%s", err)
		}
		c.Ports = append(c.Ports, open)
	}
	return c, nil
}

// checkLength applies the operators' limit to an exemption that overrules billing, a policy or bans. It lasts for length, or until its end.
func (s *Resource) checkLength(ctx context.Context, v *fsm.View, e *fsm.Exemption, length time.Duration) *wire.Problem {
	unlimited := e.From.On.List != "" || e.From.On.AllVMs
	if api.Allows(api.CallerOf(ctx).Scope, fsm.ScopeAdmin) || unlimited && e.From.Reason != fsm.ReasonUnpaid {
		return nil
	}
	if !e.EndsAt.IsZero() {
		length = e.EndsAt.Sub(s.Now())
	}
	if limit := cmp.Or(v.Settings().OperatorGrace, fsm.DefaultOperatorGrace); length == 0 || length > limit {
		return api.Refuse(wire.CodeForbidden,
			"you can grant this exemption for at most %s; give such a time, or ask an admin (setting operator_grace)", daysText(limit))
	}
	return nil
}

// asGracePeriod makes a new start the end of an exemption if staff move a paused block, or postpone a program's block. Otherwise the next
// sync would start the block.
func (s *Resource) asGracePeriod(ctx context.Context, op *fsm.PatchBlock) error {
	c := api.CallerOf(ctx)
	if op.StartsAt == nil || !api.Allows(c.Scope, fsm.ScopeOperator) {
		return nil
	}
	v, b, err := s.currentBlock(ctx, op.ID)
	if err != nil {
		return err
	}
	// A retry must make the same op, so this can depend only on what the first attempt has not changed.
	ownProgram := c.Actor == b.Actor && strings.HasPrefix(c.Actor, "token:") && !b.Paused()
	ofProgram := maintainer(v, b) != "" || b.Reason == fsm.ReasonUnpaid && c.Actor != b.Actor
	if ownProgram || !ofProgram && b.GraceUntil().IsZero() {
		return nil
	}
	op.Grace = true
	if b.State == fsm.BlockPending && op.StartsAt.After(b.StartsAt) {
		if p := s.checkUnblock(ctx, v, b, fsm.Unblock{Until: *op.StartsAt}); p != nil {
			return p
		}
	}
	return nil
}
