package enforce

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// ofFilters finds the blocks with peers that apply to a packet on its way into a VM of this node, which has the packet's destination.
func (e *explainer) ofFilters(vm *fsm.VM, addr netip.Addr) {
	if !e.filtered(vm) {
		return
	}
	for _, b := range e.view.FiltersOf(vm) {
		if !e.local.inForce(b) {
			continue
		}
		if !e.view.SparedFrom(b, vm) {
			e.addFilter(b, guestAddress{vm.ID, addr})
			continue
		}
		for _, x := range e.view.ExemptionsOf(vm) {
			if x.AppliesTo(b) {
				e.sayExemption(addr, x, "is an exception from block "+b.ID+" on all VMs")
			}
		}
	}
}

func (e *explainer) addFilter(b *fsm.Block, to guestAddress) {
	if slices.ContainsFunc(e.holds, func(h explained) bool { return h.Block == b.ID }) {
		return
	}
	h := explained{target: b.Target, rank: rankIdle, ExplainedBlock: fsm.ExplainedBlock{
		Block: b.ID, Kind: b.Kind, Direction: fsm.In, By: to.addr.String() + " of VM " + to.vm, Since: b.Since(),
	}}
	if b.State == fsm.BlockPending {
		h.Started, h.Since = true, b.StartsAt
	}
	for other := range e.vmsAt(netip.PrefixFrom(to.addr, to.addr.BitLen())) {
		if other.ID != to.vm && other.State != fsm.VMGone && !slices.Contains(e.view.FiltersOf(other), b) {
			h.only = to
		}
	}
	source := e.packet.Src.Unmap()
	drop := func(rank int, why string) { h.rank, h.Treats, h.verdict, h.why = rank, true, fsm.VerdictDrop, why }
	switch {
	case b.Kind == fsm.Ports && !e.toPorts(b):
	case !source.IsValid():
		e.say("block " + b.ID + " depends on the sender, which is not given")
	case e.isNamedSender(b, source) == (b.ExceptFrom != nil):
	case e.passesFilter(b, source):
		e.say("protected senders pass block " + b.ID)
	case b.ExceptFrom != nil:
		drop(rankPorts, "this port is open only to the senders that the block names")
	case b.Kind == fsm.Ports:
		drop(rankPorts, "packets from this sender to this port are dropped")
	case !b.NewOnly:
		drop(rankDrop, "packets from this sender are dropped")
	case passesAsReply(e.packet):
		h.mayBeReply = true
	default:
		drop(rankNew, "new connections from this sender are dropped; replies pass, and so does UDP to ports from 1024")
	}
	e.holds = append(e.holds, h)
}

func (e *explainer) isNamedSender(b *fsm.Block, a netip.Addr) bool {
	_, listed, _ := e.view.List(b.SenderList())
	named := slices.ContainsFunc(b.Senders().Prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
	return named || listed.Overlaps(netip.PrefixFrom(a, a.BitLen()))
}

// passesFilter reports whether a sender is protected from a block. Link-local senders and the like don't reach ports that are open only to
// some peers, or every neighbour could.
func (e *explainer) passesFilter(b *fsm.Block, a netip.Addr) bool {
	protected := e.view.ProtectedPrefixes()
	if b.ExceptFrom != nil {
		protected = e.view.OwnProtectedPrefixes()
	}
	return slices.ContainsFunc(protected, func(g fsm.ProtectedPrefix) bool { return g.Prefix.Contains(a) })
}
