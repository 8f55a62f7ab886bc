package blocklayout

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// A visitor's packets keep the address of the VM. They get the port of the page and a mark, by which routing delivers them to this node.
// The page's answers get port 80 back as they leave. Neither step needs to know the connection.
//
// A firewall's connection tracking must see the page's port in both directions, or it takes the answers for invalid. So requests are
// changed in their first hook, which may be that of a bridge, and answers in their last one.

// dhcp returns the rules that let a redirected guest keep its lease. They do not let the guest act as a DHCP server.
func (c chain) dhcp(s setList) (rules [][]expr.Any) {
	leave := nftrule.Verdict(expr.VerdictReturn, "")
	senders := slices.DeleteFunc(slices.Clone(c.matches), func(m nftrule.Match) bool { return m.Direction() != fsm.Out })
	for _, request := range nftrule.DHCPRequests(c.family) {
		rules = append(rules, nftrule.Join(request, leave))
	}
	for _, answer := range nftrule.DHCPAnswers() {
		rules = append(rules, c.look(s, fsm.Redirect, answer, always(nftrule.DropIn(c.family)), senders...)...)
		rules = append(rules, nftrule.Join(answer, leave))
	}
	return rules
}

// redirects returns the rules that send visitors to the page, refuse HTTPS, and drop all other packets of redirected targets. refused is
// the action by which this chain rejects a packet.
func (c chain) redirects(s setList, refused []expr.Any) (rules [][]expr.Any) {
	first := c.hook == unix.NF_INET_PRE_ROUTING
	leave := nftrule.Verdict(expr.VerdictReturn, "")
	page := func(test, do []expr.Any, m nftrule.Match) {
		rules = append(rules, c.look(s, enforce.Page, test, always(do), m)...)
	}
	redirected := func(matches ...nftrule.Match) {
		rules = append(rules, c.look(s, fsm.Redirect, nil, always(nftrule.DropIn(c.family)), matches...)...)
	}
	// Answers that a node gives in a guest's name are accepted, but not those of the guest itself.
	answered := func() { page(nftrule.FromHTTP(), nftrule.Verdict(expr.VerdictJump, "page_reply"), nftrule.Source) }
	// A request of the node itself passes on its way over the loopback. On other interfaces the mark means nothing: while the agent does not
	// run, there is no routing rule, and visitors' packets are routed to the guest.
	ownVisit := func(loopback expr.MetaKey) {
		onLoopback := nftrule.MetaIs(loopback, nftrule.InterfaceName("lo")...)
		rules = append(rules, nftrule.Join(nftrule.HasMark(nftrule.MarkOwnVisitRouted), onLoopback, leave))
	}

	switch {
	case c.family == ruleset.Bridge && first:
		redirected(nftrule.InTap, nftrule.SourceMAC)
		// that bridge has handed it up
		rules = append(rules, nftrule.Join(nftrule.FromGuestBridge(), nftrule.HasMark(nftrule.MarkVisitor),
			nftrule.Verdict(expr.VerdictAccept, "")))
		page(nftrule.ToHTTP(), nftrule.GoTo("page"), nftrule.Dest)
		page(nftrule.ToHTTPS(), refused, nftrule.Dest)
		redirected(nftrule.DestMAC, nftrule.Dest)
		answered()
		redirected(nftrule.Source)
	case c.family == ruleset.Inet && first:
		ownVisit(expr.MetaKeyIIFNAME)
		redirected(nftrule.InTap)
		answered()
		redirected(nftrule.Source)
		rules = append(rules, c.markedVisits(s)...)
		rules = append(rules, c.visits(s)...)
		page(nftrule.ToHTTPS(), refused, nftrule.Dest)
		redirected(nftrule.Dest)
	case c.family == ruleset.Inet && c.hook == unix.NF_INET_POST_ROUTING:
		ownVisit(expr.MetaKeyOIFNAME)
		redirected(nftrule.OutTap)
		// With br_netfilter, requests that cross a bridge on their way to the guest's node come through here, too, and must go on.
		page(nftrule.Join(nftrule.IsBridge(nftrule.MetaOIFKind), nftrule.ToHTTP()), leave, nftrule.Dest)
		redirected(nftrule.Dest)
		rules = append(rules, c.pageAnswers(s)...)
		page(nftrule.FromHTTP(), leave, nftrule.Source)
		redirected(nftrule.Source)
	case c.family == ruleset.Inet:
		rules = append(rules, c.toPage(s, nil, nftrule.MarkOwnVisit)...)
		page(nftrule.ToHTTPS(), refused, nftrule.Dest)
		redirected(nftrule.Dest)
	default:
		redirected(c.matches...)
	}
	return rules
}

// markedVisits returns the rules for requests that already have the page's port: a bridge has handed them up, or they pass prerouting a
// second time, in a VRF. On a firewall bridge of Proxmox VE the change is undone, so that the visitor's own firewall sees port 80.
func (c chain) markedVisits(s setList) (rules [][]expr.Any) {
	leave := nftrule.Verdict(expr.VerdictReturn, "")
	undo := nftrule.Join(nftrule.SetTCPPort(2, nftrule.PortHTTP), nftrule.SetMark(0), leave)
	for _, n := range s {
		marked := nftrule.Join(nftrule.HasMark(nftrule.MarkVisitor), nftrule.L4(unix.IPPROTO_TCP), nftrule.PortIs(2, n.terms.Port))
		rules = append(rules, c.look(setList{n}, enforce.Page, nftrule.Join(nftrule.InGuestBridge(), marked), always(undo), nftrule.Dest)...)
		rules = append(rules, c.look(setList{n}, enforce.Page, marked, always(leave), nftrule.Dest)...)
	}
	return rules
}

// visits returns the rules for other requests that this node would route. With br_netfilter, frames that only pass a
// bridge come through the same chain, and stay unchanged. All frames on a firewall bridge of Proxmox VE stay unchanged, too, because the
// next bridge hands them up.
func (c chain) visits(s setList) [][]expr.Any {
	pass := func(test []expr.Any) [][]expr.Any {
		return c.look(s, enforce.Page, nftrule.Join(test, nftrule.ToHTTP()), always(nftrule.Verdict(expr.VerdictReturn, "")), nftrule.Dest)
	}
	rules := pass(nftrule.InGuestBridge())
	var bridges []fsm.MAC
	for _, n := range s {
		if at := n.terms.Bridge; n.terms.Kind == enforce.Bridge && !slices.Contains(bridges, at) {
			bridges = append(bridges, at)
			rules = append(rules, c.toPage(s, []expr.Any{nftrule.Load(expr.PayloadBaseLLHeader, 0, 6), nftrule.Compare(expr.CmpOpEq, at[:]...)},
				nftrule.MarkVisitor)...)
		}
	}
	return slices.Concat(rules, pass(nftrule.IsBridge(nftrule.MetaIIFKind)), c.toPage(s, nil, nftrule.MarkVisitor))
}

// toPage returns the rules that give a mark and the port of the page to visitors' packets, if these match the test.
func (c chain) toPage(s setList, test []expr.Any, mark uint32) [][]expr.Any {
	return c.look(s, enforce.Page, nftrule.Join(nftrule.ToHTTP(), test), func(t enforce.Terms) []expr.Any {
		return nftrule.Join(nftrule.SetTCPPort(2, t.Port), nftrule.SetMark(mark), nftrule.Verdict(expr.VerdictReturn, ""))
	}, nftrule.Dest)
}

// pageAnswers returns the rules that give port 80 back to the answers of this node's page. In a VRF, they pass postrouting
// twice: on the VRF's device, and then on the real interface.
func (c chain) pageAnswers(s setList) (rules [][]expr.Any) {
	for _, n := range s {
		test := nftrule.Join(nftrule.L4(unix.IPPROTO_TCP), nftrule.PortIs(0, n.terms.Port))
		onVRF := nftrule.Join(nftrule.MetaIs(nftrule.MetaOIFKind, nftrule.InterfaceName("vrf")...), test)
		rules = append(rules, c.look(setList{n}, enforce.Page, onVRF, always(nftrule.Verdict(expr.VerdictReturn, "")), nftrule.Source)...)
		rules = append(rules, c.look(setList{n}, enforce.Page, test, always(nftrule.SetTCPPort(0, nftrule.PortHTTP)), nftrule.Source)...)
	}
	return rules
}

// pageReroute returns the rule for the node itself as a visitor. The kernel routes a packet anew if a chain of type route changes its mark.
func (chain) pageReroute(setList) [][]expr.Any {
	return [][]expr.Any{nftrule.Join(nftrule.HasMark(nftrule.MarkOwnVisit), nftrule.SetMark(nftrule.MarkOwnVisitRouted))}
}

// page returns the rules that hand a visitor's request to the node's own stack if this node answers for the guest, or routes the request.
// Otherwise the frame goes on to the node that does.
func (c chain) page(s setList) (rules [][]expr.Any) {
	accept := nftrule.Verdict(expr.VerdictAccept, "")
	if i := slices.IndexFunc(s, func(n namedSet) bool { return n.terms.Kind == enforce.Page }); i >= 0 { // a node has one page
		change := nftrule.Join(nftrule.SetTCPPort(2, s[i].terms.Port), nftrule.SetMark(nftrule.MarkVisitor))
		rules = c.look(s, enforce.Here, nftrule.ToHTTP(), always(nftrule.Join(change, nftrule.GoTo("hand_up"))), nftrule.DestMAC)
		rules = append(rules, nftrule.Join(nftrule.MetaIs(expr.MetaKeyPKTTYPE, unix.PACKET_HOST), nftrule.ToHTTP(), change, accept))
	}
	return append(rules, accept)
}

// pageReply returns the rules that accept the answer of another node, but not one of the guest itself, whatever hardware address it uses.
func (c chain) pageReply(s setList) [][]expr.Any {
	own := []nftrule.Match{nftrule.InTap}
	if c.family == ruleset.Bridge {
		own = append(own, nftrule.SourceMAC)
	}
	return append(c.look(s, enforce.Here, nil, always(nftrule.Verdict(expr.VerdictReturn, "")), own...),
		nftrule.Verdict(expr.VerdictAccept, ""))
}
