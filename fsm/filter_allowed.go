package fsm

import "slices"

// Several filters can allow senders on the same port of a VM. This file says which of them decide, and what passes them all.

// FormatAllowedSendersAddUp is the first format in which the allowed senders of one target's filters add up, a VM's own replace its
// account's, and the addresses of nodes and gateways open no closed port. Before it, a packet had to pass each filter.
const FormatAllowedSendersAddUp = 19

// FirstReplyPort is the lowest port to which TCP segments with ACK or RST pass a filter's range of ports. Linux connects from there on.
const FirstReplyPort = 32768

// FilterTargets returns the targets whose filters apply to a VM, apart from all VMs: the VM, its FormerOwners, and its owner. For each
// port, the allowed senders of an earlier target replace those of the later ones. Receivers is the inverse.
func FilterTargets(vm *VM) []Target {
	targets := append(make([]Target, 0, 2), Target{ToVM: vm.ID})
	for _, f := range vm.FormerOwners {
		if f.Filtered {
			targets = append(targets, Target{ToAccount: f.Account})
		}
	}
	if vm.Owner != "" {
		targets = append(targets, Target{ToAccount: vm.Owner})
	}
	return targets
}

// Allowing returns the active filters that say who reaches a port, by age: those of the first target that has any for the port. A sender
// passes if one of them names it. With FilterTargets, that is the answer for a VM.
func (v *View) Allowing(targets []Target, protocol uint8, port uint16) (filters []*Block) {
	for _, t := range targets {
		for b := range v.ActiveOn(t) {
			if b.ExceptFrom != nil && b.HasPort(protocol, port) {
				filters = append(filters, b)
			}
		}
		if len(filters) > 0 {
			break
		}
	}
	return byCreation(filters)
}

// ProtectedSenders returns the senders that no filter with From drops, apart from BuiltinProtected.
func (v *View) ProtectedSenders() []ProtectedPrefix {
	return v.ProtectedPrefixes()[len(BuiltinProtected()):]
}

// AlwaysAllowedSenders returns the senders that reach a port although no filter with ExceptFrom names them: those that an admin has
// protected. Nodes and gateways are not among them, because NAT and proxies lend their addresses to strangers.
func (v *View) AlwaysAllowedSenders() []ProtectedPrefix {
	if !v.AllowedSendersAddUp() {
		return v.ProtectedSenders()
	}
	return slices.Clip(v.protectedSet().chosen)
}

// besideOtherFilters returns Matches, unless the other filters of a packet's receiver overrule one with ExceptFrom.
func (v *View) besideOtherFilters(b *Block, p Traffic) Match {
	if b.ExceptFrom == nil || !v.AllowedSendersAddUp() {
		return Matches
	}
	targets := []Target{b.Target}
	if p.Receiver != nil {
		targets = FilterTargets(p.Receiver)
		targets = targets[:slices.Index(targets, b.Target)+1]
	}
	for _, other := range v.Allowing(targets, p.Protocol, p.Port) {
		switch {
		case other.Target != b.Target:
			return ReplacedByOtherFilter
		case other.ID != b.ID && p.Sender.IsValid() && v.hasSender(other.ExceptFrom, p.senderPrefix()):
			return AllowedByOtherFilter
		}
	}
	return Matches
}

// passesAsAnswer reports whether a filter lets a packet pass because the VM has probably asked for it.
func (v *View) passesAsAnswer(t *Terms, p Traffic) bool {
	const tcp, udp, dns, ntp = 6, 17, 53, 123
	if p.Protocol == tcp {
		single := PortRange{tcp, p.Port, p.Port}
		return p.Reply && len(t.Ports) > 0 && (p.Port == 0 || p.Port >= FirstReplyPort && !slices.Contains(t.Ports, single))
	}
	if p.Protocol != udp {
		return false
	}
	switch ports := [2]uint16{p.SourcePort, p.Port}; {
	case ports == [2]uint16{67, 68}, ports == [2]uint16{547, 546}: // DHCP
		return true
	case t.ExceptFrom == nil || !p.Reply:
		return false
	case p.SourcePort == dns && p.Receiver != nil:
		node, known := v.Node(p.Receiver.Node)
		return known && slices.Contains(node.Addresses, p.Sender)
	default:
		return ports == [2]uint16{ntp, ntp}
	}
}
