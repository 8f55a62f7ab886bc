package api

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// FactsOf returns the facts behind a refusal of a block by the state machine, such as the protected prefix. It returns nil for other
// refusals, and if the code and the field say everything.
func FactsOf(v *fsm.View, op fsm.Op, refused *fsm.Error) *wire.Facts {
	add, ok := op.(fsm.AddBlock)
	if !ok {
		return nil
	}
	target := add.Target
	switch refused.Code {
	case fsm.CodeGuardConflict:
		if g, ok := v.Protecting(target.Prefix); ok {
			return &wire.Facts{Protected: PrefixText(g.Prefix)}
		}
	case fsm.CodeNotYet:
		if vm, _ := v.ResolveVM("vm", target.VM); target.VM != "" && vm != nil {
			target.VM = vm.ID
		}
		until := v.DoNotBlockUntil(target)
		if grace := v.GraceUntil(target, "", add.Reason); grace.After(until) {
			until = grace
		}
		return &wire.Facts{Until: until}
	case fsm.CodeTooMany:
		settings := v.Settings()
		return &wire.Facts{MaxVMs: settings.MaxVMs, MaxAddresses: settings.MaxAddresses}
	default: // the code and the field say everything
	}
	return nil
}
