package blocks

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// closedForAllVMs returns a block on all VMs that drops a request or its reply, if the VM's end of it is missing. Nodes apply such a block
// only to the address of a VM, so they answer that the packet passes.
func closedForAllVMs(v *fsm.View, request fsm.Packet) *fsm.Block {
	if request.Src.IsValid() == request.Dst.IsValid() {
		return nil
	}
	for i, p := range []fsm.Packet{request, replyTo(request)} {
		remote, direction := p.Dst, fsm.Out
		if p.Src.IsValid() {
			remote, direction = p.Src, fsm.In
		}
		single := netip.PrefixFrom(remote, remote.BitLen())
		for range v.VMsWithin(single) {
			return nil
		}
		port := fsm.PortRange{Protocol: p.Protocol, First: p.DstPort, Last: p.DstPort}
		covers := func(r fsm.PortRange) bool { return r.Protocol == p.Protocol && hasPort(r, p.DstPort) }
		for b := range v.OpenOn(fsm.Target{AllVMs: true}) {
			opens := func(x *fsm.Exemption) bool { return x.AppliesTo(b) && x.From.Opens(direction, port) }
			applies := b.State == fsm.BlockActive && (b.Direction == direction || b.Direction == fsm.Both)
			closes := slices.ContainsFunc(b.Ports, covers)
			if b.IsFilter() {
				_, listed, _ := v.List(b.SenderList())
				passesAsReply := b.NewOnly && i > 0
				closes = listed.Overlaps(single) && (closes || b.Kind == fsm.Drop && !passesAsReply)
			}
			if applies && closes && !slices.ContainsFunc(v.ExemptionsAt(single), opens) {
				return b
			}
		}
	}
	return nil
}

func hasPort(r fsm.PortRange, port uint16) bool {
	return r.Last == 0 || r.First <= port && port <= r.Last
}
