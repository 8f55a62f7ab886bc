package blocks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/shutout"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	protocolTCP = 6
	protocolUDP = 17
	// maxAdviceNames limits the VMs and the filters in one piece of advice.
	maxAdviceNames = 5
)

// adviceOn returns what a block that was just written does, and its author may not expect.
func adviceOn(v *fsm.View, b *fsm.Block) []wire.Advice {
	var all []wire.Advice
	switch allows := b.Shape() == fsm.ShapeAllowOnly; {
	case b.State.Over() || b.Paused():
		if allows {
			all = append(all, staysClosed(v, b))
		}
	case allows:
		all = append(droppedAnswers(b), openUDP(v, b), withoutAddress(v, b), keptOut(v, b), replacedByOwn(v, b), intersecting(v, b))
	case b.IsFilter():
		all = append(droppedAnswers(b), openUDP(v, b), withoutAddress(v, b))
	case b.ClosesPorts():
		all = append(all, openUDP(v, b))
	}
	return withCode(all...)
}

// withCode leaves out the zero values.
func withCode(all ...wire.Advice) []wire.Advice {
	return slices.DeleteFunc(all, func(a wire.Advice) bool { return a.Code == "" })
}

// advice returns the zero value if there are neither ports nor names. In format, {ports} and {names} stand for them.
func advice(code wire.AdviceCode, ports []fsm.PortRange, names []string, format string) wire.Advice {
	if len(ports) == 0 && len(names) == 0 {
		return wire.Advice{}
	}
	a := wire.Advice{Code: code, Ports: api.WirePorts(ports), Names: names[:min(len(names), maxAdviceNames)]}
	a.Text = strings.NewReplacer("{ports}", strings.Join(api.Each(a.Ports, wire.Port.String), ", "),
		"{names}", text.FirstFew(names, maxAdviceNames, ", ")).Replace(format)
	return a
}

// droppedAnswers names the ports from which the VM may open connections, and to which the filter drops the answers.
func droppedAnswers(b *fsm.Block) []wire.Advice {
	const firstClientPort, wide = 1024, 100 // guests other than Linux, and NAT inside a VM, also use ports below fsm.FirstReplyPort
	var tcp, udp []fsm.PortRange
	for _, p := range b.Ports {
		low := fsm.PortRange{Protocol: p.Protocol, First: max(p.First, firstClientPort), Last: min(p.End(), fsm.FirstReplyPort-1)}
		isWide := int(low.Last)-int(low.First)+1 >= wide
		switch {
		case p.Protocol == protocolTCP && isWide:
			tcp = append(tcp, low)
		case p.Protocol == protocolUDP && (isWide || p.End() >= fsm.FirstReplyPort):
			udp = append(udp, fsm.PortRange{Protocol: p.Protocol, First: low.First, Last: p.End()})
		}
	}
	return []wire.Advice{
		advice(wire.AdviceTCPAnswers, tcp, nil, fmt.Sprintf("if the VM opens a connection from one of the ports {ports}, this filter can drop "+
			"the answers; they pass only to ports from %d, which Linux and Windows use by default", fsm.FirstReplyPort)),
		advice(wire.AdviceUDPAnswers, udp, nil, "if the VM sends from one of the ports {ports}, as for a DNS query, this filter can drop the "+
			"answers; it can't tell them from other UDP"),
	}
}

// openUDP names the UDP ports of the services of which a block closes only TCP.
func openUDP(v *fsm.View, b *fsm.Block) wire.Advice {
	const dns, https, rdp = 53, 443, 3389
	var open []fsm.PortRange
	for _, port := range []uint16{dns, https, rdp} {
		closes := func(o *fsm.Block) bool {
			return o.Shape() == b.Shape() && o.HasPort(protocolUDP, port) && (o == b || o.ID != b.ID && o.Direction == b.Direction)
		}
		if slices.Contains(b.Ports, fsm.PortRange{Protocol: protocolTCP, First: port, Last: port}) &&
			!slices.ContainsFunc(slices.AppendSeq([]*fsm.Block{b}, v.ActiveOn(b.Target)), closes) {
			open = append(open, fsm.PortRange{Protocol: protocolUDP, First: port, Last: port})
		}
	}
	return advice(wire.AdviceUDPOpen, open, nil, "UDP stays open, and the service uses it too; to close it, add {ports} to the ports")
}

// withoutAddress names the VMs for which a node can't judge senders before it translates them.
func withoutAddress(v *fsm.View, b *fsm.Block) wire.Advice {
	var names []string
	for vm := range v.Receivers(b.Target) {
		bridged := slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return cmp.Or(n.Network, fsm.NetworkBridge) == fsm.NetworkBridge })
		if bridged && len(vm.AllAddresses()) == 0 {
			names = append(names, cmp.Or(vm.Name, vm.ID))
		}
	}
	return advice(wire.AdviceNoAddress, nil, names, "no IP address of VM {names} is known, so senders that its node translates (NAT, port "+
		"forwards) can't be recognized: allowed ones stay out, and unwanted ones get in; declare one with palisade vm set --address")
}

// filtersBeside returns the other active filters that apply to all of a filter's target, and to some of its ports.
func filtersBeside(v *fsm.View, b *fsm.Block) []*fsm.Block {
	all := slices.AppendSeq(slices.Collect(v.ActiveOn(b.Target)), v.ActiveOn(fsm.Target{AllVMs: true}))
	if vm, known := v.VM(b.Target.ToVM); known {
		all = slices.DeleteFunc(v.FiltersOf(vm), func(o *fsm.Block) bool { return v.SparedFrom(o, vm) })
	}
	return slices.DeleteFunc(all, func(o *fsm.Block) bool {
		return o.ID == b.ID || o.State != fsm.BlockActive || !o.IsFilter() || len(o.SharedPorts(&b.Terms)) == 0
	})
}

// keptOut names the filters that drop some of the senders that b allows.
func keptOut(v *fsm.View, b *fsm.Block) wire.Advice {
	others := slices.DeleteFunc(filtersBeside(v, b), func(o *fsm.Block) bool { return !o.KeepsOutSenders() || !shutout.ShareSenders(v, b, o) })
	return advice(wire.AdviceKeptOut, nil, api.Each(others, blockID), "filter {names} still keeps out some of these senders")
}

// replacedByOwn names the VMs to which an account's filter does not apply on some of its ports.
func replacedByOwn(v *fsm.View, b *fsm.Block) wire.Advice {
	if b.Target.ToAccount == "" || !v.AllowedSendersAddUp() {
		return wire.Advice{}
	}
	var names []string
	for vm := range v.Receivers(b.Target) {
		if len(api.ReplacedPorts(v, b, vm)) > 0 {
			names = append(names, cmp.Or(vm.Name, vm.ID))
		}
	}
	return advice(wire.AdviceReplaced, nil, names, "VM {names} has filters of its own for some of these ports, which replace this one there")
}

// intersecting names the filters that shut out some of b's senders until the upgrade is final.
func intersecting(v *fsm.View, b *fsm.Block) wire.Advice {
	if v.AllowedSendersAddUp() {
		return wire.Advice{}
	}
	others := slices.DeleteFunc(filtersBeside(v, b), func(o *fsm.Block) bool { return o.KeepsOutSenders() || b.Senders().Within(o.Senders()) })
	return advice(wire.AdviceIntersects, nil, api.Each(others, blockID),
		"until the upgrade is final, these senders get in only if filter {names} allows them too")
}

// staysClosed names the filters that say who reaches the ports of one that is lifted or paused.
func staysClosed(v *fsm.View, b *fsm.Block) wire.Advice {
	others := slices.DeleteFunc(filtersBeside(v, b), (*fsm.Block).KeepsOutSenders)
	var ports []fsm.PortRange
	for _, o := range others {
		for _, p := range o.SharedPorts(&b.Terms) {
			if !slices.Contains(ports, p) {
				ports = append(ports, p)
			}
		}
	}
	return advice(wire.AdviceStaysClosed, ports, api.Each(others, blockID),
		"this does not open {ports}: only senders that filter {names} allows get in")
}
