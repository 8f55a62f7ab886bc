package enforcing

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// maxExplainedCounters is the largest number of blocks in one explanation whose counters are read.
const maxExplainedCounters = 100

// Explain returns what this node does with a packet. If counters can't be read, the rest of the answer is still valid.
func (e *Enforcer) Explain(ctx context.Context, p fsm.Packet) *fsm.Explanation {
	view := e.store.View()
	out := enforce.Explain(view, e.Local(), p)
	if why := e.unsure(view.Index()); why != "" && out.Verdict == fsm.VerdictPass {
		out.Verdict, out.Why = fsm.VerdictUnknown, why
	}
	if why := e.passive(); why != "" && out.Verdict != fsm.VerdictPass {
		out.Verdict, out.Why = fsm.VerdictPass, why+"; otherwise: "+string(out.Verdict)
	}
	for i := range out.Holds[:min(len(out.Holds), maxExplainedCounters)] {
		h := &out.Holds[i]
		if b, ok := view.Block(h.Block); ok {
			receipt := e.Receipt(ctx, view, b)
			h.Packets, h.Bytes = receipt.Packets, receipt.Bytes
		}
	}
	return &out
}

// ExplainerOf returns an explainer for many packets of a VM on this node. Unlike Explain, it never touches the kernel.
func (e *Enforcer) ExplainerOf(vm *fsm.VM) feature.Explainer {
	view := e.store.View()
	guest, unsure := enforce.NewGuestExplainer(view, e.Local(), vm), e.unsure(view.Index())
	return feature.Explainer{Passive: e.passive() != "", Explain: func(d fsm.Direction, p fsm.Packet) fsm.Explanation {
		out := guest.Explain(d, p)
		if unsure != "" && out.Verdict == fsm.VerdictPass {
			out.Verdict, out.Why = fsm.VerdictUnknown, unsure
		}
		return out
	}}
}

// unsure returns why the kernel may have blocks that the state at a log index does not have, "" if it can't have any.
func (e *Enforcer) unsure(index uint64) string {
	select {
	case <-e.caughtUp:
		_, behind := e.Standing() // after a restore from a backup, the kernel can still have blocks that the replicated state has lost
		return behind
	default:
	}
	switch {
	case index == 0:
		return "this node does not have the fleet's state yet; its kernel enforces the blocks from before the agent's start"
	case index < e.adopted.Index:
		return fmt.Sprintf("the kernel enforces the blocks of log index %d, but this node's state only reaches log index %d",
			e.adopted.Index, index)
	}
	return ""
}
