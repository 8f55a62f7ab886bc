package api

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/kernelgaps"
	"github.com/palisade/palisade/internal/util/text"
)

// dropsEverything refuses a block of ports or a rate limit that some node would turn into a drop.
func (p *MistakeCheck) dropsEverything(add fsm.AddBlock) *fsm.Error {
	if add.Force || add.ConfirmWithin > 0 {
		return nil
	}
	reasons := p.kernelObjections(add)
	if len(reasons) == 0 {
		return nil
	}
	return &fsm.Error{Code: fsm.CodeTooMany, Field: "kind", Detail: reasons[0] +
		"; install another kernel there, or give confirm_within, and confirm it in that time, or force"}
}

// kernelObjections names the nodes that would drop all packets of a block's target, although the block asks for less. All nodes count:
// each enforces the block on what passes it, and a VM can migrate.
func (p *MistakeCheck) kernelObjections(add fsm.AddBlock) []string {
	const named = 5
	block := fsm.Block{Target: add.Target, Terms: add.Terms}
	var kind fsm.Kind
	switch {
	case block.Enforcer() != fsm.EnforcerCore:
		return nil
	case block.ClosesPorts():
		kind = fsm.Ports
	case block.LimitsRate():
		kind = fsm.Limit
	default:
		return nil
	}
	nodes := kernelgaps.NodesWithout(p.view, kind)
	if len(nodes) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("all packets of %s would be dropped on %s, where the kernel lacks the kind %s", add.Target,
		text.FirstFew(nodes, named, ", "), kind)}
}
