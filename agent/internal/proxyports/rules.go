package proxyports

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// priority is before the chains of blocks, which give the answers of the suspension page the source port 80.
const priority = -505

// side has the nftables words for one direction. The hooks see only the node's own sockets, so a port that the node forwards to another VM
// is not affected.
type side struct {
	direction     fsm.Direction
	hook          string
	address, port string        // the proxy's fields in a packet
	handshake     string        // the TCP flags of a connection's first packet
	meter         fsm.Direction // the direction for which restrict names the interface that this hook knows
}

func sides() []side {
	return []side{
		{direction: fsm.In, hook: "input", address: "daddr", port: "dport", handshake: "0x02", meter: fsm.Out},
		{direction: fsm.Out, hook: "output", address: "saddr", port: "sport", handshake: "0x12", meter: fsm.In},
	}
}

// render returns a table in which the node's other packets cost one lookup, in the set of all restricted ports.
func render(p *restrict.Plan[terms]) restrict.Rules {
	t := table.Table{Family: table.Inet}
	sets, ports := map[string]table.Set{}, map[string]bool{}
	for _, s := range sides() {
		chain := table.Chain{Name: s.hook + "_proxies"}
		for _, m := range p.Measures {
			if !slices.Contains(restrict.Directions(m.Terms.Direction), s.direction) {
				continue
			}
			actions, counters := []string{restrict.Drop(m.Block)}, restrict.DropCounters(m.Block)
			sets[counters.Name] = counters
			if m.Terms.Rate != (fsm.Rate{}) {
				var meters []table.Set
				actions, meters = restrict.DropAbove(m.Block, m.Terms.Rate, restrict.ByInterface, s.meter)
				for _, meter := range meters {
					sets[meter.Name] = meter
				}
			}
			for _, d := range p.Guests[m.VM].Devices {
				d.Idle = d.Idle || p.Booting
				matches, matched := s.matches(d, m.Terms.Ports)
				for _, match := range matches {
					for _, action := range actions {
						chain.Rules = append(chain.Rules, match+" "+action)
					}
				}
				for _, port := range matched {
					ports[strconv.Itoa(int(port))] = true
				}
			}
		}
		jump := fmt.Sprintf(" %s @ports goto %s", s.port, chain.Name)
		t.Chains = append(t.Chains, table.Chain{Name: s.hook, Hook: s.hook, Priority: priority, Rules: []string{"tcp" + jump, "udp" + jump}})
		t.Chains = append(t.Chains, chain)
	}
	sets["ports"] = table.Set{Name: "ports", Type: "inet_service", Elements: table.ElementsOf(slices.Collect(maps.Keys(ports))...)}
	for _, name := range slices.Sorted(maps.Keys(sets)) {
		t.Sets = append(t.Sets, sets[name])
	}
	return restrict.Rules{Tables: []table.Table{t}}
}

// matches returns the match expressions for a device's packets, and the ports on the node that they name. closed has the destination ports
// of a block of ports, and is empty for other kinds.
func (s side) matches(d fsm.Device, closed []fsm.PortRange) (matches []string, ports []uint16) {
	var inside []fsm.PortRange
	if s.direction == fsm.In {
		inside = closed
	}
	listen, err := vmdevice.Listening(d, inside)
	if err != nil || !isProxy(d) || d.Idle && listen.Protocol != "tcp" {
		return nil, nil
	}
	prefix := ""
	switch {
	case listen.Address.IsUnspecified():
	case listen.Address.Is4():
		prefix = fmt.Sprintf("ip %s %s ", s.address, listen.Address)
	default:
		prefix = fmt.Sprintf("ip6 %s %s ", s.address, listen.Address)
	}
	if d.Idle { // the kernel may give a free port to one of the node's outgoing connections
		prefix += "tcp flags & (syn|ack) == " + s.handshake + " "
	}
	suffixes := []string{""}
	if s.direction == fsm.Out && len(closed) > 0 {
		suffixes = remotePorts(listen, closed)
	}
	for _, span := range spans(listen.Ports) {
		for _, suffix := range suffixes {
			matches = append(matches, fmt.Sprintf("%s%s %s %s%s", prefix, listen.Protocol, s.port, span, suffix))
		}
	}
	return matches, listen.Ports
}

// remotePorts returns the match expressions for what a proxy sends to the closed ports.
func remotePorts(listen vmdevice.Endpoint, closed []fsm.PortRange) (matches []string) {
	for _, r := range closed {
		switch {
		case r.Protocol != listen.Number():
		case r.Last == 0:
			matches = append(matches, "")
		default:
			matches = append(matches, fmt.Sprintf(" %s dport %s", listen.Protocol, spanText(r.First, r.Last)))
		}
	}
	return matches
}

// spans joins consecutive ports to ranges.
func spans(ports []uint16) (texts []string) {
	start := 0
	for i, port := range ports {
		if i+1 == len(ports) || ports[i+1] != port+1 {
			texts, start = append(texts, spanText(ports[start], port)), i+1
		}
	}
	return texts
}

func spanText(first, last uint16) string {
	if first == last {
		return strconv.Itoa(int(first))
	}
	return fmt.Sprintf("%d-%d", first, last)
}
