package blocks

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// A question may leave one end of a connection open. Nodes match only the addresses that are given, so this file finds the blocks whose
// effect depends on the other end.

// maxFiltersNamed limits the lists of filters in the answer about a connection.
const maxFiltersNamed = 16

// closedForAllVMs returns a block on all VMs that drops a request or its reply, if the VM's end of it is missing.
func closedForAllVMs(v *fsm.View, request fsm.Packet) *fsm.Block {
	if request.Src.IsValid() == request.Dst.IsValid() {
		return nil
	}
	for _, p := range []fsm.Packet{request, replyTo(request)} {
		remote, direction := p.Dst, fsm.Out
		if p.Src.IsValid() {
			remote, direction = p.Src, fsm.In
		}
		single := netip.PrefixFrom(remote, remote.BitLen())
		if hasVMs(v, single) {
			return nil
		}
		port := fsm.PortRange{Protocol: p.Protocol, First: p.DstPort, Last: p.DstPort}
		for b := range v.ActiveOn(fsm.Target{AllVMs: true}) {
			opens := func(x *fsm.Exemption) bool { return x.AppliesTo(b) && x.From.Opens(direction, port) }
			closes := !b.LimitsRate() && v.Match(b, enforce.TrafficOf(v, p, direction)) == fsm.Matches
			if closes && !slices.ContainsFunc(v.ExemptionsAt(single), opens) {
				return b
			}
		}
	}
	return nil
}

// filtersOfOpenEnd returns the filters that drop a request or its reply on its way into some VM, if the VM's end of it is missing. A filter
// that allows only some senders counts if the request has a port, or each address would get all such filters of the fleet.
func filtersOfOpenEnd(v *fsm.View, request fsm.Packet) []*fsm.Block {
	if request.Src.IsValid() == request.Dst.IsValid() {
		return nil
	}
	toVM := request
	if !request.Src.IsValid() {
		toVM = replyTo(request)
	}
	sender := fsm.Target{Prefix: netip.PrefixFrom(toVM.Src, toVM.Src.BitLen())}
	filters := api.Each(v.Stopping(sender, fsm.RoleSender), func(s fsm.Stop) *fsm.Block { return s.Block })
	for b := range v.Filters() {
		if request.DstPort != 0 && b.State == fsm.BlockActive && !b.KeepsOutSenders() && len(slices.Collect(v.Receivers(b.Target))) > 0 {
			filters = append(filters, b)
		}
	}
	return slices.DeleteFunc(filters, func(b *fsm.Block) bool {
		vm, known := v.VM(b.Target.ToVM)
		toItself := known && slices.ContainsFunc(vm.AllAddresses(), sender.Prefix.Overlaps)
		return toItself || matchIncoming(v, b, toVM) != fsm.Matches
	})
}

// filtersOfOpenSender returns the filters on the path that drop a request or its reply from some senders, if the sender is missing.
func filtersOfOpenSender(v *fsm.View, q *connectionTest, nodes []string) (filters []*fsm.Block) {
	for _, node := range nodes {
		for _, h := range slices.Concat(q.requestOn(node).Holds, q.replyOn(node).Holds) {
			if b, _ := v.Block(h.Block); h.DependsOnSender && !slices.Contains(filters, b) {
				filters = append(filters, b)
			}
		}
	}
	return filters
}

// matchIncoming matches a packet on its way into a VM. A request without a port stands for requests to all ports.
func matchIncoming(v *fsm.View, b *fsm.Block, p fsm.Packet) fsm.Match {
	i := slices.IndexFunc(b.Ports, func(r fsm.PortRange) bool { return p.Protocol == 0 || p.Protocol == r.Protocol })
	if i >= 0 && p.DstPort == 0 && !p.Reply {
		p.Protocol, p.DstPort = b.Ports[i].Protocol, b.Ports[i].First
	}
	return v.Match(b, enforce.TrafficOf(v, p, fsm.In))
}

// describeFilters returns a text for each of the first filters, and one that counts the rest.
func describeFilters(v *fsm.View, filters []*fsm.Block) (texts []string) {
	for _, b := range filters[:min(len(filters), maxFiltersNamed)] {
		texts = append(texts, api.FilterText(v, b))
	}
	if more := len(filters) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("%d more filters", more))
	}
	return texts
}
