package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// One flag overrides several checks. So a refusal has the reasons of all of them, and so has the response to a write with that flag.

// maxWarningBytes keeps a response's headers within the 4 KiB that nginx accepts by default.
const maxWarningBytes = 2500

type warningsKey struct{}

// WithWarnings returns a context in which Fleet.WarnOverridden writes to h.
func WithWarnings(ctx context.Context, h http.Header) context.Context {
	return context.WithValue(ctx, warningsKey{}, h)
}

// WarnOverridden tells the caller which refusals their write overrides. The handler must call it before the response begins.
func (Fleet) WarnOverridden(ctx context.Context, reasons []string) {
	h, ok := ctx.Value(warningsKey{}).(http.Header)
	if !ok {
		return
	}
	for _, reason := range reasons {
		sent := h.Values(wire.HeaderOverridden)
		reason = text.OneLine(reason, ' ')
		if len(strings.Join(sent, ""))+len(reason) > maxWarningBytes {
			reason = "further checks, too many to list"
		}
		if !slices.Contains(sent, reason) {
			h.Add(wire.HeaderOverridden, reason)
		}
	}
}

// Overridden returns the reasons for which an op would be refused if it had neither force nor a confirmation period. It returns nil for an
// op that has neither. force is ForceInput.Force.
func (p *MistakeCheck) Overridden(op fsm.Op, force bool) []string {
	if add, _ := op.(fsm.AddBlock); add.Force || add.ConfirmWithin > 0 {
		return p.objections(add)
	}
	if patch, _ := op.(fsm.PatchBlock); patch.Force {
		return p.lockoutObjections(patch)
	}
	if !force || !canWiden(op) {
		return nil
	}
	reasons := p.returnObjections(op)
	if refused := p.widens(op); refused != nil {
		reasons = append(reasons, refused.Detail)
	}
	if names, by := p.newlyCutOff(op); len(names) > 0 {
		reasons = append(reasons, neighboursText(names, by))
	}
	return reasons
}

// WithAllReasons completes the refusal of a block that force can override with the other reasons that force would override too.
func (p *MistakeCheck) WithAllReasons(op fsm.Op, refused *fsm.Error) *fsm.Error {
	add, adds := op.(fsm.AddBlock)
	if !adds || refused == nil || refused.Code != fsm.CodeTooMany {
		return refused
	}
	others := slices.DeleteFunc(p.objections(add), func(reason string) bool { return strings.Contains(refused.Detail, reason) })
	if len(others) == 0 {
		return refused
	}
	return &fsm.Error{Code: refused.Code, Field: refused.Field, Detail: refused.Detail + ". Also: " + strings.Join(others, "; ")}
}

// objections returns all reasons against a block that force overrides.
func (p *MistakeCheck) objections(add fsm.AddBlock) (reasons []string) {
	target := p.resolve(add.Target)
	if mayLockOut(add.Shape()) {
		if refused := p.strandedBy(target); refused != nil {
			reasons = append(reasons, refused.Detail)
		}
	}
	reasons = slices.Concat(reasons, p.tooWide(fsm.AddBlock{Target: target, Terms: add.Terms}), p.lockoutObjections(add),
		p.kernelObjections(add))
	for range p.view.Exemptions() {
		add.Force, add.ConfirmWithin = false, time.Minute // passes the limits, but no exemption
		if res, _ := p.view.Try(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: add}); res.Err != nil && res.Err.Code == fsm.CodeNotYet {
			reasons = append(reasons, Readable(res.Err.Detail))
		}
		break
	}
	return reasons
}

// tooWide returns the objections to what a block includes.
func (p *MistakeCheck) tooWide(add fsm.AddBlock) []string {
	target, list := add.Target, fsm.Target{List: add.FleetWideList()}
	if reasons, known := p.wideLists[target.List]; known {
		return reasons
	}
	reasons := p.view.BeyondLimits(add)
	if shared := p.sharedPrefix(target.Prefix); shared != "" {
		reasons = append(reasons, shared)
	}
	if _, content, isList := p.view.List(list.List); isList {
		if living := p.view.LivingIn(fsm.PrefixSet{}, content); living != "" {
			reasons = append(reasons, fmt.Sprintf("%s has %s", list, living))
		}
	}
	if target.List != "" {
		p.wideLists[target.List] = reasons
	}
	return reasons
}
