package nft

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/google/nftables/expr"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// answers returns the rules of the chain that a base chain calls for packets that the node answers: rejects first, then redirects.
func (c chain) answers(s setList) [][]expr.Any {
	first := c.hook == unix.NF_INET_PRE_ROUTING
	leave, discard := verdict(expr.VerdictReturn, ""), dropIn(c.family)
	var rules [][]expr.Any
	put := func(parts ...[]expr.Any) { rules = append(rules, join(parts...)) }
	found := func(k fsm.Kind, test, do []expr.Any, matches ...match) {
		rules = append(rules, c.look(s, k, test, always(do), matches...)...)
	}

	if c.family == bridge && first {
		put(toGuestBridge(), leave) // the previous bridge has already answered this request, or this is its answer
	}
	if c.family == bridge {
		put(isARP(), leave)
	}
	put(isNeighbour(c.family), leave)
	if !first { // let the node's answers pass: they are from or to the target, too
		put(isReset(), leave)
		put(isProhibited(c.family, kind4), leave)
		put(isProhibited(c.family, kind6), leave)
	}
	refused := discard
	switch {
	case c.family == bridge && first:
		refused = goTo("refuse")
	case c.family == inet && c.hook != unix.NF_INET_POST_ROUTING:
		refused = goTo("reject")
	}
	if c.family == inet && first && s.has(fsm.Reject) {
		put(metaIs(expr.MetaKeyIIFNAME, interfaceName("lo")...), isReset(), leave) // a reset that this node sends to itself
		put(isHandedUp(), goTo("reject"))
	}
	found(fsm.Reject, nil, refused, c.matches...)

	redirected := func(matches ...match) { found(fsm.Redirect, nil, discard, matches...) }
	// Answers that a node gives in a guest's name are accepted, but not those of the guest itself.
	answered := func() { found(enforce.Page, fromHTTP(), verdict(expr.VerdictJump, "page_reply"), source) }
	visits := func() { found(enforce.Page, toHTTP(), leave, dest) } // to addresses for which a node answers
	switch {
	case c.family == bridge && first:
		redirected(inTap, sourceMAC)
		found(enforce.Page, toHTTP(), goTo("page"), dest)
		redirected(destMAC, dest)
		answered()
		redirected(source)
	case c.family == inet && first:
		// Requests pass a firewall bridge of Proxmox VE (see inGuestBridge) unchanged, and the next bridge redirects them. Connection tracking
		// decides only once for each connection whether to redirect it, so it uses a separate zone on the firewall bridge.
		found(enforce.Page, join(inGuestBridge(), toHTTP()), trackApart(), dest)
		found(enforce.Page, join(inGuestBridge(), fromHTTP()), trackApart(), source)
		redirected(inTap)
		answered()
		redirected(source)
		visits()
		redirected(dest)
	case c.family == inet && c.hook == unix.NF_INET_POST_ROUTING:
		redirected(outTap)
		// With br_netfilter, requests that cross a bridge on their way to the guest's node come through here, too, and must go on. A request that
		// is routed straight to a guest belongs to an earlier connection, which NAT has not changed: it is dropped.
		found(enforce.Page, join(kindIs(metaOIFKind, expr.CmpOpEq), toHTTP()), leave, dest)
		redirected(dest)
		found(enforce.Page, fromHTTP(), leave, source)
		redirected(source)
	case c.family == inet: // requests of this node itself are redirected later, by pageNATOwn
		visits()
		redirected(dest)
	default:
		redirected(c.matches...)
	}
	return rules
}

// reject returns the rules that answer TCP with a reset and everything else with "administratively prohibited".
func (chain) reject(setList) [][]expr.Any {
	return [][]expr.Any{join(l4(unix.IPPROTO_TCP), reset()), prohibit()}
}

// refuse returns the rules for frames that only pass a bridge. They are marked and handed to the node's own network stack, which rejects
// packets with the mark.
func (c chain) refuse(setList) [][]expr.Any {
	handUp := append([]expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binary.NativeEndian.AppendUint32(nil, markReject)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1},
	}, goTo("hand_up")...)
	return [][]expr.Any{join(isProtocol(c.family, kind4), handUp), join(isProtocol(c.family, kind6), handUp), dropIn(c.family)}
}

// page returns the rules that hand a visitor's request to the node's own stack if the guest runs here. Otherwise the frame goes on, and the
// guest's node answers.
func (c chain) page(s setList) [][]expr.Any {
	return append(c.look(s, enforce.Here, nil, always(goTo("hand_up")), destMAC), verdict(expr.VerdictAccept, ""))
}

// pageReply returns the rules that accept the answer of another node, but not one of the guest itself, whatever hardware address it uses.
func (c chain) pageReply(s setList) [][]expr.Any {
	own := []match{inTap}
	if c.family == bridge {
		own = append(own, sourceMAC)
	}
	return append(c.look(s, enforce.Here, nil, always(verdict(expr.VerdictReturn, "")), own...), verdict(expr.VerdictAccept, ""))
}

// handUp returns the rules that address a frame to the bridge on which it came in, so that the node's own stack receives it. Newer
// kernels also find IP packets inside PPPoE and behind a second tag. These are dropped: the stack would not answer them as IP packets, but
// give them to whatever else takes such frames.
func (c chain) handUp(s setList) [][]expr.Any {
	discard := dropIn(c.family)
	rules := [][]expr.Any{join(etherTypeIs(0, unix.ETH_P_PPP_SES), discard)}
	for _, tag := range beginsWithTag() {
		rules = append(rules, join(tag, etherTypeIs(1, unix.ETH_P_PPP_SES), discard), join(tag, etherTypeIs(1, unix.ETH_P_8021Q), discard))
	}
	rules = append(rules, c.look(s, enforce.Bridge, nil, func(t enforce.Terms) []expr.Any { return address(t.Bridge) }, inTap)...)
	return append(rules, discard)
}

// toPage returns the rules that redirect visitors' packets to the page of this node, if they match the test.
func (c chain) toPage(s setList, test []expr.Any) [][]expr.Any {
	return c.look(s, enforce.Page, test, func(t enforce.Terms) []expr.Any { return redirect(t.Port) }, dest)
}

// pageNAT returns the rules for routed packets, and for those that a bridge has handed up. With br_netfilter, frames that only pass a
// bridge come through here as well, and stay unchanged.
func (c chain) pageNAT(s setList) [][]expr.Any {
	rules := append([][]expr.Any{join(inGuestBridge(), verdict(expr.VerdictAccept, ""))}, c.toPage(s, join(notFromBridge(), toHTTP()))...)
	var bridges []fsm.MAC
	for _, n := range s {
		if at := n.terms.Bridge; n.terms.Kind == enforce.Bridge && !slices.Contains(bridges, at) {
			bridges = append(bridges, at)
			rules = append(rules, c.toPage(s, append(toHTTP(), load(expr.PayloadBaseLLHeader, 0, 6), compare(expr.CmpOpEq, at[:]...)))...)
		}
	}
	return rules
}

// pageNATOwn returns the rules for the node itself as a visitor.
func (c chain) pageNATOwn(s setList) [][]expr.Any { return c.toPage(s, toHTTP()) }
