package blocks

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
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
		if request.DstPort != 0 && b.State == fsm.BlockActive && !b.KeepsOutSenders() {
			filters = append(filters, b)
		}
	}
	return slices.DeleteFunc(filters, func(b *fsm.Block) bool { return !dropsForSomeVM(v, b, toVM) })
}

// dropsForSomeVM reports whether a filter drops a packet on its way into one of its VMs, other than the sender.
func dropsForSomeVM(v *fsm.View, b *fsm.Block, p fsm.Packet) bool {
	if matchIncoming(v, b, p, nil) != fsm.Matches { // a receiver only adds reasons to let it pass
		return false
	}
	for vm := range v.Receivers(b.Target) {
		toItself := slices.ContainsFunc(vm.AllAddresses(), func(own netip.Prefix) bool { return own.Contains(p.Src) })
		if !toItself && matchIncoming(v, b, p, vm) == fsm.Matches {
			return true
		}
	}
	return b.Target.AllVMs
}

// nameOpenFilters corrects the rows of nodes that have found no block for a packet, because its receiver, or its sender and port, are open.
func nameOpenFilters(v *fsm.View, rows []wire.NodeExplanation, filters []*fsm.Block) {
	onNode := map[string]*fsm.Block{}
	for _, b := range slices.Backward(filters) {
		vms := v.Receivers(b.Target)
		if b.Target.AllVMs {
			vms = v.VMs("")
		}
		for vm := range vms {
			onNode[vm.Node] = b
		}
	}
	for i, n := range rows {
		open := slices.IndexFunc(n.Holds, func(h wire.ExplainedHold) bool { return h.DependsOnSender })
		switch b := onNode[n.Node]; {
		case fsm.Verdict(n.Verdict) != fsm.VerdictPass:
		case open >= 0:
			rows[i].Verdict, rows[i].Why = string(fsm.VerdictUnknown), "it depends on the sender, because of filter "+n.Holds[open].Block
		case b != nil:
			rows[i].Why = "it depends on the VM at the other end, because of filter " + b.ID + "; elsewhere, " + n.Why
		}
	}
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

// dependsOnSender reports whether a block drops a packet from some senders, on its way into a VM of a node.
func dependsOnSender(v *fsm.View, b *fsm.Block, p fsm.Packet, node string) bool {
	var receiver *fsm.VM
	for vm := range v.VMsWithin(netip.PrefixFrom(p.Dst, p.Dst.BitLen())) {
		if vm.Node == node && slices.Contains(fsm.FilterTargets(vm), b.Target) {
			receiver = vm
		}
	}
	return matchIncoming(v, b, p, receiver) == fsm.DependsOnSender
}

// matchIncoming matches a packet on its way into a VM, which may be nil. A request without a port stands for requests to all ports.
func matchIncoming(v *fsm.View, b *fsm.Block, p fsm.Packet, receiver *fsm.VM) fsm.Match {
	traffic := enforce.TrafficOf(v, p, fsm.In)
	traffic.Receiver = receiver
	match := v.Match(b, traffic)
	for _, r := range b.Ports {
		if p.DstPort != 0 || p.Reply || p.Protocol != 0 && p.Protocol != r.Protocol {
			continue
		}
		traffic.Protocol = r.Protocol
		for _, traffic.Port = range []uint16{r.First, r.End()} {
			if match = v.Match(b, traffic); match == fsm.Matches || match == fsm.DependsOnSender {
				return match
			}
		}
	}
	return match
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
