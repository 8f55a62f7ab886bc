package fsm

import (
	"net/netip"
	"slices"
)

// Traffic describes a packet as the target of a block sees it.
type Traffic struct {
	Direction  Direction  // In or Out
	Protocol   uint8      // 0 if it is not known, which matches no port
	Port       uint16     // the destination port
	SourcePort uint16     // 0 if it is not known
	Sender     netip.Addr // invalid if it is not known
	Receiver   *VM        // of a packet on its way into a VM; nil if it is not known
	Private    bool       // see internal/state/addrscope
	Reply      bool       // it answers a packet in the other direction
	MayBeReply bool       // a new-only block takes it for a reply; see enforce/internal/replies
}

func (p Traffic) senderPrefix() netip.Prefix { return netip.PrefixFrom(p.Sender, p.Sender.BitLen()) }

// Match says whether a block acts on a packet of its target, or else why it does not.
type Match uint8

// The results of View.Match.
const (
	Matches Match = iota
	OtherDirection
	OtherPort
	PrivateTraffic
	PossibleReply
	OtherSender
	ProtectedSender
	// DependsOnSender means that the block acts on such packets from some senders, and Traffic names none.
	DependsOnSender
	// AllowedByOtherFilter means that another filter of the same target allows the sender on this port.
	AllowedByOtherFilter
	// ReplacedByOtherFilter means that the filters of a narrower target say who reaches this port of the receiver.
	ReplacedByOtherFilter
	// ExemptSender means that the sender is one of the filter's SparedSenders.
	ExemptSender
)

// Match says whether a block acts on a packet of its target. Exemptions of the target, and what a node's kernel can do, don't count.
func (v *View) Match(b *Block, p Traffic) Match {
	t, tr := &b.Terms, b.traits()
	switch {
	case !t.ActsOn(p.Direction):
		return OtherDirection
	case tr.public && p.Private:
		return PrivateTraffic
	case tr.byPorts && !t.HasPort(p.Protocol, p.Port):
		return OtherPort
	}
	if overruled := v.besideOtherFilters(b, p); overruled != Matches {
		return overruled
	}
	sender := v.matchSender(t, p)
	if sender != Matches && sender != DependsOnSender {
		return sender
	}
	if t.IsFilter() && p.Sender.IsValid() && b.Excepts(Target{Prefix: p.senderPrefix()}) {
		return ExemptSender
	}
	if tr.newOnly && p.MayBeReply || t.IsFilter() && v.passesAsAnswer(t, p) {
		return PossibleReply
	}
	return sender
}

func (v *View) matchSender(t *Terms, p Traffic) Match {
	rule := t.traits().senders
	if rule == anySender {
		return Matches
	}
	if !p.Sender.IsValid() {
		return DependsOnSender
	}
	if named := v.hasSender(t.Senders(), p.senderPrefix()); named == (rule == otherSenders) {
		return OtherSender
	}
	protected := v.ProtectedPrefixes()
	if rule == otherSenders { // otherwise every neighbour could reach the closed ports from a link-local address
		protected = v.AlwaysAllowedSenders()
	}
	if slices.ContainsFunc(protected, func(g ProtectedPrefix) bool { return g.Prefix.Contains(p.Sender) }) {
		return ProtectedSender
	}
	return Matches
}

// hasSender reports whether a prefix overlaps the senders, which may be nil.
func (s *state) hasSender(senders *Senders, p netip.Prefix) bool {
	switch {
	case senders == nil:
		return false
	case senders.List != "":
		return s.overlapTest(Target{List: senders.List})(p)
	}
	return slices.ContainsFunc(senders.Prefixes, p.Overlaps)
}

// NamesAddress reports whether a prefix overlaps the addresses that a block names, as its target or as its senders. The block may be over.
// A list counts with its present content, and exceptions don't count.
func (v *View) NamesAddress(b *Block, p netip.Prefix) bool {
	return v.overlapTest(b.Target)(p) || v.hasSender(b.Senders(), p)
}

// HasPort reports whether one of Ports includes a destination port.
func (t *Terms) HasPort(protocol uint8, port uint16) bool {
	return slices.ContainsFunc(t.Ports, func(r PortRange) bool { return r.Contains(protocol, port) })
}

// Contains reports whether the range includes a destination port.
func (p PortRange) Contains(protocol uint8, port uint16) bool {
	return p.Protocol == protocol && p.First <= port && port <= p.End()
}

// End returns the highest port in the range, which is not Last if the range is a whole protocol.
func (p PortRange) End() uint16 {
	if p.Last == 0 {
		return 65535
	}
	return p.Last
}
