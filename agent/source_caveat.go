package agent

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// maxCheckedSources limits how often one explainer asks anti-spoofing, which takes a lock for each question. A VM that forges its source
// address may use a new one for every packet.
const maxCheckedSources = 64

// sourceCaveat returns what this node's anti-spoofing says about packets with a source address, nil if it has nothing to add.
func (a answers) sourceCaveat(ctx context.Context, log *slog.Logger, source netip.Addr) *restrict.Caveat {
	own := fsm.Report{Answers: a.Answer(ctx, log, restrict.AskSource.Ask(source).Questions)}
	return restrict.AskSource.Answer(&own)
}

// withAntiSpoofing returns an explainer that adds the caveats of anti-spoofing to the packets that a VM sends.
func withAntiSpoofing(blocks feature.Explainer, vm *fsm.VM, caveatOf func(netip.Addr) *restrict.Caveat) feature.Explainer {
	held, caveats := vm.HeldAddresses(), map[netip.Addr]*restrict.Caveat{}
	lookup := func(source netip.Addr) *restrict.Caveat {
		if caveat, known := caveats[source]; known {
			return caveat
		}
		foreign := !slices.ContainsFunc(held, func(p netip.Prefix) bool { return p.Contains(source) })
		if len(caveats) >= maxCheckedSources {
			return &restrict.Caveat{Text: "the VM sends from too many addresses to check each against anti-spoofing", MayDrop: foreign}
		}
		caveat := caveatOf(source)
		if caveat != nil && foreign { // anti-spoofing takes the address's owner for the sender, but here the sender is known
			caveat.MayDrop = true
		}
		caveats[source] = caveat
		return caveat
	}
	return feature.Explainer{Passive: blocks.Passive, Explain: func(d fsm.Direction, p fsm.Packet) fsm.Explanation {
		out := blocks.Explain(d, p)
		if d == fsm.In {
			return out
		}
		if caveat := lookup(p.Src); caveat != nil {
			caveat.Amend(&out)
		}
		return out
	}}
}
