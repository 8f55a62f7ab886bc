package api

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// A confirmation period protects a caller who locks themselves out. It does not protect customers, because the caller can confirm the
// block alone. So only admins may exceed Settings.MaxVMs.

// needsAdmin reports whether a block on a target touches more VMs than the caller may block at once.
func (p *MistakeCheck) needsAdmin(target fsm.Target) bool {
	if target.VM != "" || Allows(p.caller.Scope, fsm.ScopeAdmin) {
		return false
	}
	if exceeds, known := p.listsOverLimit[target.List]; known {
		return exceeds
	}
	var count uint64
	limit := p.view.Settings().MaxVMs
	for range p.view.Targeted(target) {
		if count++; count > limit {
			break
		}
	}
	if target.List != "" {
		p.listsOverLimit[target.List] = count > limit
	}
	return count > limit
}

// exceedsVMLimit refuses a new block on more VMs than the caller may block at once.
func (p *MistakeCheck) exceedsVMLimit(add fsm.AddBlock) *fsm.Error {
	if !p.needsAdmin(add.Target) {
		return nil
	}
	if add.ConfirmWithin == 0 { // Apply refuses it anyway, so the more useful reason can be chosen
		add.Force = true
		if res, _ := p.view.Try(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: add}); res.Err != nil {
			return nil //nolint:nilerr // it is refused even for an admin, and that reason says more
		}
	}
	limit := p.view.Settings().MaxVMs
	p.facts = &wire.Facts{MaxVMs: limit}
	return &fsm.Error{Code: fsm.CodeTooMany, Field: "target", Detail: fmt.Sprintf(
		"%s touches more than %d VMs, which only an admin may block at once; choose a smaller target, or ask an admin", add.Target, limit)}
}

// confirmationRefusal refuses to confirm a block that the caller could not have added because of its number of VMs.
func (p *MistakeCheck) confirmationRefusal(patch fsm.PatchBlock) *wire.Problem {
	if !patch.Confirm {
		return nil
	}
	b, found := p.view.Block(patch.ID)
	if !found || b.State.Over() || b.ConfirmBy.IsZero() || !p.needsAdmin(b.Target) {
		return nil
	}
	return TooNarrow(p.caller, fmt.Sprintf("to confirm a block on more than %d VMs", p.view.Settings().MaxVMs), Covering(fsm.ScopeAdmin))
}
