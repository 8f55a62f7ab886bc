package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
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
	leave := verdict(expr.VerdictReturn, "")
	senders := slices.DeleteFunc(slices.Clone(c.matches), func(m match) bool { return m.direction() != fsm.Out })
	for _, request := range dhcpRequests(c.family) {
		rules = append(rules, join(request, leave))
	}
	for _, answer := range dhcpAnswers() {
		rules = append(rules, c.look(s, fsm.Redirect, answer, always(dropIn(c.family)), senders...)...)
		rules = append(rules, join(answer, leave))
	}
	return rules
}

// redirects returns the rules that send visitors to the page, refuse HTTPS, and drop all other packets of redirected targets. refused is
// the action by which this chain rejects a packet.
func (c chain) redirects(s setList, refused []expr.Any) (rules [][]expr.Any) {
	first := c.hook == unix.NF_INET_PRE_ROUTING
	leave := verdict(expr.VerdictReturn, "")
	page := func(test, do []expr.Any, m match) {
		rules = append(rules, c.look(s, enforce.Page, test, always(do), m)...)
	}
	redirected := func(matches ...match) {
		rules = append(rules, c.look(s, fsm.Redirect, nil, always(dropIn(c.family)), matches...)...)
	}
	// Answers that a node gives in a guest's name are accepted, but not those of the guest itself.
	answered := func() { page(fromHTTP(), verdict(expr.VerdictJump, "page_reply"), source) }
	// A request of the node itself passes on its way over the loopback. On other interfaces the mark means nothing: while the agent does not
	// run, there is no routing rule, and visitors' packets are routed to the guest.
	ownVisit := func(loopback expr.MetaKey) {
		rules = append(rules, join(hasMark(markVisitor), metaIs(loopback, interfaceName("lo")...), leave))
	}

	switch {
	case c.family == ruleset.Bridge && first:
		redirected(inTap, sourceMAC)
		rules = append(rules, join(fromGuestBridge(), hasMark(markVisitor), verdict(expr.VerdictAccept, ""))) // that bridge has handed it up
		page(toHTTP(), goTo("page"), dest)
		page(toHTTPS(), refused, dest)
		redirected(destMAC, dest)
		answered()
		redirected(source)
	case c.family == ruleset.Inet && first:
		ownVisit(expr.MetaKeyIIFNAME)
		redirected(inTap)
		answered()
		redirected(source)
		rules = append(rules, c.markedVisits(s)...)
		rules = append(rules, c.visits(s)...)
		page(toHTTPS(), refused, dest)
		redirected(dest)
	case c.family == ruleset.Inet && c.hook == unix.NF_INET_POST_ROUTING:
		ownVisit(expr.MetaKeyOIFNAME)
		redirected(outTap)
		// With br_netfilter, requests that cross a bridge on their way to the guest's node come through here, too, and must go on.
		page(join(isBridge(metaOIFKind), toHTTP()), leave, dest)
		redirected(dest)
		rules = append(rules, c.pageAnswers(s)...)
		page(fromHTTP(), leave, source)
		redirected(source)
	case c.family == ruleset.Inet:
		rules = append(rules, c.toPage(s, nil, markOwnVisit)...)
		page(toHTTPS(), refused, dest)
		redirected(dest)
	default:
		redirected(c.matches...)
	}
	return rules
}

// markedVisits returns the rules for requests that already have the page's port: a bridge has handed them up, or they pass prerouting a
// second time, in a VRF. On a firewall bridge of Proxmox VE the change is undone, so that the visitor's own firewall sees port 80.
func (c chain) markedVisits(s setList) (rules [][]expr.Any) {
	leave := verdict(expr.VerdictReturn, "")
	undo := join(setTCPPort(2, portHTTP), setMark(0), leave)
	for _, n := range s {
		marked := join(hasMark(markVisitor), l4(unix.IPPROTO_TCP), portIs(2, n.terms.Port))
		rules = append(rules, c.look(setList{n}, enforce.Page, join(inGuestBridge(), marked), always(undo), dest)...)
		rules = append(rules, c.look(setList{n}, enforce.Page, marked, always(leave), dest)...)
	}
	return rules
}

// visits returns the rules for other requests that this node would route. With br_netfilter, frames that only pass a
// bridge come through the same chain, and stay unchanged. All frames on a firewall bridge of Proxmox VE stay unchanged, too, because the
// next bridge hands them up.
func (c chain) visits(s setList) [][]expr.Any {
	pass := func(test []expr.Any) [][]expr.Any {
		return c.look(s, enforce.Page, join(test, toHTTP()), always(verdict(expr.VerdictReturn, "")), dest)
	}
	rules := pass(inGuestBridge())
	var bridges []fsm.MAC
	for _, n := range s {
		if at := n.terms.Bridge; n.terms.Kind == enforce.Bridge && !slices.Contains(bridges, at) {
			bridges = append(bridges, at)
			rules = append(rules, c.toPage(s, []expr.Any{load(expr.PayloadBaseLLHeader, 0, 6), compare(expr.CmpOpEq, at[:]...)}, markVisitor)...)
		}
	}
	return slices.Concat(rules, pass(isBridge(metaIIFKind)), c.toPage(s, nil, markVisitor))
}

// toPage returns the rules that give a mark and the port of the page to visitors' packets, if these match the test.
func (c chain) toPage(s setList, test []expr.Any, mark uint32) [][]expr.Any {
	return c.look(s, enforce.Page, join(toHTTP(), test), func(t enforce.Terms) []expr.Any {
		return join(setTCPPort(2, t.Port), setMark(mark), verdict(expr.VerdictReturn, ""))
	}, dest)
}

// pageAnswers returns the rules that give port 80 back to the answers of this node's page. In a VRF, they pass postrouting
// twice: on the VRF's device, and then on the real interface.
func (c chain) pageAnswers(s setList) (rules [][]expr.Any) {
	for _, n := range s {
		test := join(l4(unix.IPPROTO_TCP), portIs(0, n.terms.Port))
		onVRF := join(metaIs(metaOIFKind, interfaceName("vrf")...), test)
		rules = append(rules, c.look(setList{n}, enforce.Page, onVRF, always(verdict(expr.VerdictReturn, "")), source)...)
		rules = append(rules, c.look(setList{n}, enforce.Page, test, always(setTCPPort(0, portHTTP)), source)...)
	}
	return rules
}

// pageReroute returns the rule for the node itself as a visitor. The kernel routes a packet anew if a chain of type route changes its mark.
func (chain) pageReroute(setList) [][]expr.Any {
	return [][]expr.Any{join(hasMark(markOwnVisit), setMark(markVisitor))}
}

// page returns the rules that hand a visitor's request to the node's own stack if this node answers for the guest, or routes the request.
// Otherwise the frame goes on to the node that does.
func (c chain) page(s setList) (rules [][]expr.Any) {
	accept := verdict(expr.VerdictAccept, "")
	if i := slices.IndexFunc(s, func(n namedSet) bool { return n.terms.Kind == enforce.Page }); i >= 0 { // a node has one page
		change := join(setTCPPort(2, s[i].terms.Port), setMark(markVisitor))
		rules = c.look(s, enforce.Here, toHTTP(), always(join(change, goTo("hand_up"))), destMAC)
		rules = append(rules, join(metaIs(expr.MetaKeyPKTTYPE, unix.PACKET_HOST), toHTTP(), change, accept))
	}
	return append(rules, accept)
}

// pageReply returns the rules that accept the answer of another node, but not one of the guest itself, whatever hardware address it uses.
func (c chain) pageReply(s setList) [][]expr.Any {
	own := []match{inTap}
	if c.family == ruleset.Bridge {
		own = append(own, sourceMAC)
	}
	return append(c.look(s, enforce.Here, nil, always(verdict(expr.VerdictReturn, "")), own...), verdict(expr.VerdictAccept, ""))
}
