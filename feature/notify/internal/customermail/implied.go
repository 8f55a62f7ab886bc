package customermail

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// impliedBlocks returns, by VM, the restrictions that View.Restriction and View.Planned leave out: planned blocks of a network, blocks
// that return when an exception ends, and a policy's blackhole at upstream routers.
func impliedBlocks(view *fsm.View) map[string][]*fsm.Block {
	byVM := map[string][]*fsm.Block{}
	for b := range view.Due() {
		if p := b.Target.Prefix; b.State == fsm.BlockPending && p.IsValid() && !p.IsSingleIP() {
			for vm := range view.VMsWithin(p) {
				byVM[vm.ID] = append(byVM[vm.ID], b)
			}
		}
		for _, e := range b.Exceptions() {
			returns := !e.EndsAt.IsZero() && (b.EndsAt.IsZero() || b.EndsAt.After(e.EndsAt))
			if returns && b.Target.Account != "" {
				later := *b
				later.State = fsm.BlockPending
				if e.EndsAt.After(b.StartsAt) { // a planned block may start only after the exception
					later.StartsAt = e.EndsAt
				}
				byVM[e.Target.VM] = append(byVM[e.Target.VM], &later)
			}
		}
	}
	for o, a := range shared.Responses.All(view) {
		for _, step := range a.InForce {
			if step.Kind == "upstream" && step.Parameter == "" {
				byVM[a.VM] = append(byVM[a.VM], &fsm.Block{
					ID: o.ID, Target: fsm.Target{VM: a.VM}, Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In, PublicOnly: true}, State: fsm.BlockActive,
					Reason: fsm.ReasonAttack, Incident: a.Kind, Actor: "policy:" + a.Policy, Note: causes.PolicyNote(o.ID, a.Kind, a.Policy),
					CreatedAt: a.Since, EndsAt: a.Until, Index: o.Revision,
				})
			}
		}
	}
	return byVM
}
