package blocks

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// maxPortProbes limits the questions that one connection without a port causes.
const maxPortProbes = 32

// A portProbe asks a node whether a block drops a packet, since only the node knows whether an exemption or a private network spares it.
// The answer is the same for all ports of that block that the same exemptions open.
type portProbe struct {
	node   string
	block  wire.ExplainedHold
	packet fsm.Packet
	ports  []wire.Port // closed if the block drops the packet

	answered, dropped bool
}

// closedPorts asks the nodes on the path which ports they close, for a test that names no port. complete is false if some are untested.
func (s *Resource) closedPorts(ctx context.Context, v *fsm.View, q *connectionTest, nodes []string) (closed []wire.Port, complete bool) {
	var probes []*portProbe
	for _, node := range nodes {
		for _, h := range q.requestOn(node).Holds {
			probes = append(probes, portProbes(v, node, h, q.request)...)
		}
		for _, h := range q.replyOn(node).Holds {
			probes = append(probes, portProbes(v, node, h, replyTo(q.request))...)
		}
	}
	if len(probes) > maxPortProbes {
		return nil, false
	}
	var asking sync.WaitGroup
	for _, p := range probes {
		asking.Go(func() {
			for _, n := range s.askNodes(ctx, v, p.packet, p.node).Nodes {
				p.answered = true
				p.dropped = slices.ContainsFunc(n.Holds, func(h wire.ExplainedHold) bool {
					return h.Treats && h.Block == p.block.Block && h.Direction == p.block.Direction
				})
			}
		})
	}
	asking.Wait()
	named := map[wire.Port]bool{}
	for _, p := range probes {
		if !p.answered {
			return nil, false
		}
		for _, port := range p.ports {
			if p.dropped && !named[port] {
				closed, named[port] = append(closed, port), true
			}
		}
	}
	return closed, true
}

// portProbes returns the probes for a block that matches the addresses of a request or a reply, which lacks the server's port.
func portProbes(v *fsm.View, node string, h wire.ExplainedHold, packet fsm.Packet) (probes []*portProbe) {
	b, known := v.Block(h.Block)
	if !known || h.Treats || len(b.Ports) == 0 {
		return nil
	}
	direction := fsm.Direction(h.Direction)
	exemptions := slices.DeleteFunc(exemptionsAtEnds(v, packet), func(x *fsm.Exemption) bool {
		return !x.AppliesTo(b) || !x.From.Opens(direction)
	})
	byExemptions := map[string]*portProbe{}
	add := func(tested fsm.PortRange, shown wire.Port) {
		key := fmt.Sprint(api.Each(exemptions, func(x *fsm.Exemption) bool { return x.From.Opens(direction, tested) }))
		if byExemptions[key] == nil {
			p := &portProbe{node: node, block: h, packet: packet}
			p.packet.Protocol, p.packet.DstPort = tested.Protocol, tested.First
			byExemptions[key], probes = p, append(probes, p)
		}
		byExemptions[key].ports = append(byExemptions[key].ports, shown)
	}
	shown := api.WireBlock(v, b).Ports
	for i, r := range b.Ports {
		// A reply goes to the client's port, so it is dropped whichever port of the server was asked.
		clientPort := cmp.Or(packet.DstPort, ephemeralPort)
		switch {
		case packet.Protocol != 0 && packet.Protocol != r.Protocol:
		case !slices.Contains([]string{"tcp", "udp", "sctp"}, ipproto.Name(r.Protocol)):
			add(r, shown[i])
		case !packet.Reply:
			for _, part := range splitAtExemptions(r, exemptions) {
				add(part, wire.Port{Protocol: shown[i].Protocol, From: int(part.First), To: int(part.Last)})
			}
		case r.Contains(r.Protocol, clientPort):
			add(fsm.PortRange{Protocol: r.Protocol, First: clientPort, Last: clientPort}, wire.Port{Protocol: shown[i].Protocol})
		}
	}
	return probes
}

// exemptionsAtEnds returns the exemptions of a packet's addresses, and of the VMs that have them.
func exemptionsAtEnds(v *fsm.View, p fsm.Packet) (all []*fsm.Exemption) {
	for _, addr := range []netip.Addr{p.Src, p.Dst} {
		if !addr.IsValid() {
			continue
		}
		single := netip.PrefixFrom(addr, addr.BitLen())
		all = append(all, v.ExemptionsAt(single)...)
		for vm := range v.VMsWithin(single) {
			all = append(all, v.ExemptionsOf(vm)...)
		}
	}
	return all
}

// splitAtExemptions splits a range into parts that each exemption opens either completely or not at all.
func splitAtExemptions(r fsm.PortRange, exemptions []*fsm.Exemption) (parts []fsm.PortRange) {
	first, last := max(int(r.First), 1), int(r.End())
	var starts []int
	for _, x := range exemptions {
		for _, open := range x.From.Ports {
			if open.Protocol == r.Protocol {
				starts = append(starts, int(open.First), int(open.Last)+1)
			}
		}
	}
	starts = slices.DeleteFunc(starts, func(port int) bool { return port <= first || port > last })
	if len(starts) == 0 {
		return []fsm.PortRange{r}
	}
	slices.Sort(starts)
	for _, next := range append(slices.Compact(starts), last+1) {
		parts = append(parts, fsm.PortRange{Protocol: r.Protocol, First: uint16(first), Last: uint16(next - 1)})
		first = next
	}
	return parts
}
