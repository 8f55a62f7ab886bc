package fsm

import (
	"cmp"
	"net/netip"
	"slices"
)

// Covers reports whether a block with the terms t stops every packet that one with the terms other stops, if both apply to the same VM or
// address. A lower limit covers a higher one in the same unit.
//
// The answer holds whatever lists contain, now or later. It ignores the packets that keep a VM's link and address alive, such as ARP and
// DHCP, so drop, reject and redirect cover each other.
//
// The allowed senders of several filters add up. So such a filter covers only one with the same senders, and only on the same target.
func (t *Terms) Covers(other *Terms) bool {
	a, b := t.traits(), other.traits()
	switch {
	case !t.ActsOn(other.flow()):
		return false
	case a.public && !b.public, a.newOnly && !b.newOnly:
		return false
	case a.byPorts && !b.byPorts, a.byPorts && !portsWithin(other.Ports, t.Ports):
		return false
	case a.byPorts && t.IsFilter() && slices.ContainsFunc(other.Ports, t.sparesAnswersTo):
		return false
	}
	return t.coversRate(other) && t.coversSenders(other)
}

// sparesAnswersTo reports whether a filter with ports lets TCP answers pass to a port that another filter names singly.
func (t *Terms) sparesAnswersTo(p PortRange) bool {
	const tcp = 6
	return p.Protocol == tcp && p.First == p.Last && p.First >= FirstReplyPort && !slices.Contains(t.Ports, p)
}

func (t *Terms) coversRate(other *Terms) bool {
	action := t.traits().action
	switch {
	case action == discardsAll:
		return true
	case action != other.traits().action:
		return false
	case action == discardsExcessNew:
		return t.GateRate() <= other.GateRate()
	}
	return t.Rate.Bits <= other.Rate.Bits && t.Rate.Packets <= other.Rate.Packets // of each rate, one field is zero
}

// GateRate returns how many packets of new connections a gate lets pass in a second.
func (t *Terms) GateRate() uint64 { return cmp.Or(t.Rate.Packets, DefaultGateRate) }

func (t *Terms) coversSenders(other *Terms) bool {
	a, b := t.traits().senders, other.traits().senders
	switch {
	case a == anySender:
		return true
	case a == namedSenders && b == namedSenders:
		return other.Senders().Within(t.Senders())
	case a == otherSenders && b == otherSenders:
		return t.Senders().Within(other.Senders()) && other.Senders().Within(t.Senders())
	}
	return false
}

// Overlaps reports whether one of two blocks on the same VM or address may keep up a part of the other's effect. A limit and closed ports
// don't overlap, because a limit keeps no port closed.
func (t *Terms) Overlaps(other *Terms) bool {
	a, b := t.traits(), other.traits()
	switch {
	case !t.ActsOn(other.flow()) && !other.ActsOn(t.flow()):
		return false
	case a.action != b.action:
		return t.CutsOff() || other.CutsOff()
	case a.byPorts && b.byPorts && !portsOverlap(t.Ports, other.Ports):
		return false
	case a.senders == namedSenders && b.senders == namedSenders:
		return !t.Senders().disjoint(other.Senders())
	case a.senders == namedSenders && b.senders == otherSenders:
		return !t.Senders().Within(other.Senders())
	case a.senders == otherSenders && b.senders == namedSenders:
		return !other.Senders().Within(t.Senders())
	}
	return true
}

// portsWithin reports whether the outer ranges together include all inner ones.
func portsWithin(inner, outer []PortRange) bool {
	for _, p := range inner {
		for port := int(p.First); port <= int(p.End()); {
			i := slices.IndexFunc(outer, func(r PortRange) bool { return r.Contains(p.Protocol, uint16(port)) })
			if i < 0 {
				return false
			}
			port = int(outer[i].End()) + 1
		}
	}
	return true
}

func portsOverlap(a, b []PortRange) bool {
	return slices.ContainsFunc(a, func(p PortRange) bool { return slices.ContainsFunc(b, p.overlaps) })
}

// SharedPorts returns the ports that two blocks both name. A block without ports names all of the other's.
func (t *Terms) SharedPorts(other *Terms) (shared []PortRange) {
	if len(t.Ports) == 0 || len(other.Ports) == 0 {
		return slices.Concat(t.Ports, other.Ports)
	}
	for _, a := range t.Ports {
		for _, b := range other.Ports {
			switch {
			case !a.overlaps(b):
			case a.Last == 0:
				shared = append(shared, b)
			default:
				shared = append(shared, PortRange{a.Protocol, max(a.First, b.First), min(a.Last, b.End())})
			}
		}
	}
	return sortedSet(shared, comparePorts)
}

// Within reports whether each of the senders is certain to be among the outer ones.
func (s *Senders) Within(outer *Senders) bool {
	return s.List == outer.List && !slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool {
		return !slices.ContainsFunc(outer.Prefixes, func(wide netip.Prefix) bool { return contains(wide, p) })
	})
}

// disjoint reports whether two sets of senders are certain to have no address in common.
func (s *Senders) disjoint(other *Senders) bool {
	return s.List == "" && other.List == "" && !slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool {
		return slices.ContainsFunc(other.Prefixes, p.Overlaps)
	})
}
