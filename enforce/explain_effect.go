package enforce

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
	"github.com/palisade/palisade/internal/state/gateallow"
)

// The ranks of effects, the strictest first.
const (
	rankDrop = iota
	rankNew  // new connections from a list
	rankPorts
	rankReject
	rankSilence  // what a redirected target sends
	rankRedirect // a visitor's request
	rankUnasked  // all other packets to a redirected target
	rankLimit
	rankIdle // a block that does not apply to the packet, for example on other ports
)

// effect is what one block does with a packet.
type effect struct {
	rank    int // place of its rule in the kernel; the first rule decides
	verdict fsm.Verdict
	why     string
}

func dropped(rank int, why string) effect { return effect{rank, fsm.VerdictDrop, why} }

// TrafficOf describes a packet as its source (fsm.Out) or its destination (fsm.In) sees it.
func TrafficOf(v *fsm.View, p fsm.Packet, d fsm.Direction) fsm.Traffic {
	return fsm.Traffic{
		Direction: d, Protocol: p.Protocol, Port: p.DstPort, SourcePort: p.SrcPort, Sender: p.Src.Unmap(),
		Reply: p.Reply, MayBeReply: passesAsReply(p),
		Private: !addrscope.New(v.Networks()).Public(p.Src.Unmap(), p.Dst.Unmap(), d),
	}
}

// add records a block on one end of the packet. The direction is seen from that end.
func (e *explainer) add(b *fsm.Block, d fsm.Direction, by string) {
	if !e.local.inForce(b) || b.Direction != fsm.Both && b.Direction != d {
		return
	}
	if slices.ContainsFunc(e.blocks, func(h explained) bool { return h.Block == b.ID && h.Direction == d }) {
		return
	}
	traffic := TrafficOf(e.view, e.packet, d)
	traffic.Receiver = e.receiver
	h := explained{
		ExplainedBlock: fsm.ExplainedBlock{Block: b.ID, Kind: b.Kind, Direction: d, By: by, Since: b.Since()},
		effect:         effect{rank: rankIdle}, target: b.Target, only: e.only,
		match: e.view.Match(b, traffic),
	}
	if b.State == fsm.BlockPending {
		h.Started, h.Since = true, b.StartsAt
	}
	switch why := e.whyAllIsDropped(b, d); {
	case why != "":
		h.Kind, h.effect = fsm.Drop, dropped(rankDrop, why)
	case h.match == fsm.Matches:
		h.effect = e.effectOf(b, d)
	case h.match == fsm.PrivateTraffic:
		e.say("private traffic: block " + b.ID + " applies only to public traffic")
	case h.match == fsm.ProtectedSender:
		e.say("protected senders pass filter " + b.ID)
	case h.match == fsm.ExemptSender:
		e.sayExemptSender(b, traffic.Sender)
	case h.match == fsm.AllowedByOtherFilter:
		e.say("filter " + b.ID + " does not name this sender, but another one for this port does")
	case h.match == fsm.ReplacedByOtherFilter:
		e.say("for this port, the VM's own filters replace filter " + b.ID)
	}
	h.Treats = h.rank != rankIdle
	e.blocks = append(e.blocks, h)
}

// whyAllIsDropped returns why this node drops all packets in the place of what a block asks for, or "" if it does not.
func (e *explainer) whyAllIsDropped(b *fsm.Block, d fsm.Direction) string {
	switch kind := e.local.kindOf(b); {
	case b.Kind == fsm.Drop || b.Enforcer() != fsm.EnforcerCore:
		return ""
	case kind == fsm.Drop:
		return fmt.Sprintf("everything is dropped, because this node can't %s", b.Kind)
	case e.muted && d == fsm.Out:
		return "everything that the VM sends is dropped, because nothing less can be enforced on its network (openvswitch-userspace)"
	case e.device && b.CutsOff():
		return "everything is dropped, because this node can't send answers on macvtap or Open vSwitch"
	}
	return ""
}

// effectOf returns what a block does with a packet that it matches.
func (e *explainer) effectOf(b *fsm.Block, d fsm.Direction) effect {
	const repliesPass = "; replies pass, and so does UDP to ports from 1024"
	switch b.Shape() {
	case fsm.ShapeDrop:
		return dropped(rankDrop, "everything is dropped")
	case fsm.ShapeReject:
		return effect{rankReject, fsm.VerdictReject, "everything is answered with a reset or ICMP"}
	case fsm.ShapeRedirect:
		return e.effectOfRedirect(b, d)
	case fsm.ShapeNewOnly:
		if e.packet.Reply {
			return dropped(rankNew, "replies of this protocol or to this port are dropped like new connections")
		}
		return dropped(rankNew, "new connections are dropped"+repliesPass)
	case fsm.ShapePorts, fsm.ShapePublicPorts:
		if e.packet.Protocol == protocolICMP || e.packet.Protocol == protocolICMPv6 {
			return dropped(rankPorts, `ICMP is dropped, except "too big" and neighbour discovery`)
		}
		return dropped(rankPorts, "packets to this port are dropped")
	case fsm.ShapeLimit, fsm.ShapePublicLimit:
		return effect{rankLimit, fsm.VerdictLimit, "packets above the rate are dropped"}
	case fsm.ShapeGate:
		if !gateallow.Passes(e.view, e.packet.Src) {
			return effect{rankLimit, fsm.VerdictLimit, "connections that the VM has answered pass, new ones up to a rate"}
		}
		e.say("protected and exempted sources pass gate " + b.ID)
	case fsm.ShapeKeepOut:
		return dropped(rankDrop, "packets from this sender are dropped")
	case fsm.ShapeKeepOutNew:
		return dropped(rankNew, "new connections from this sender are dropped"+repliesPass)
	case fsm.ShapeKeepOutPorts:
		return dropped(rankPorts, "packets from this sender to this port are dropped")
	case fsm.ShapeAllowOnly:
		return dropped(rankPorts, "this port is open only to the senders that the filter names")
	}
	return effect{rank: rankIdle}
}

func (e *explainer) effectOfRedirect(b *fsm.Block, d fsm.Direction) effect {
	answered := e.packet.Protocol == protocolTCP && !e.guarded && !e.byInterface && (!b.Target.Prefix.IsValid() || e.visited())
	switch {
	case isDHCP(e.packet, d):
		return effect{rank: rankIdle}
	case d == fsm.Out:
		return dropped(rankSilence, "packets from a redirected target are dropped")
	case answered && e.packet.DstPort == portHTTP:
		return effect{rankRedirect, fsm.VerdictRedirect, "HTTP requests are answered by the node"}
	case answered && e.packet.DstPort == portHTTPS:
		return effect{rankRedirect, fsm.VerdictReject, "HTTPS connections are refused at once"}
	case e.byInterface:
		return dropped(rankUnasked, "packets to a redirected target are dropped, and this address has no page")
	}
	return dropped(rankUnasked, "packets to a redirected target are dropped, except HTTP requests")
}

// isDHCP reports whether a packet is one that a redirected target needs to keep its address: its broadcast or multicast to DHCP servers, or
// their answer.
func isDHCP(p fsm.Packet, d fsm.Direction) bool {
	ports := [2]uint16{p.SrcPort, p.DstPort}
	switch {
	case p.Protocol != protocolUDP:
		return false
	case d == fsm.In:
		return ports == [2]uint16{67, 68} || ports == [2]uint16{547, 546}
	}
	return ports == [2]uint16{68, 67} && p.Dst == netip.MustParseAddr("255.255.255.255") ||
		ports == [2]uint16{546, 547} && p.Dst == netip.MustParseAddr("ff02::1:2")
}
