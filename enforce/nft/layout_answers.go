package nft

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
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

	if c.family == ruleset.Bridge && first {
		put(toGuestBridge(), leave) // the previous bridge has already answered this request, or this is its answer
	}
	if c.family == ruleset.Bridge {
		put(isARP(), leave)
	}
	put(isNeighbour(c.family), leave)
	if !first { // let the node's answers pass: they are from or to the target, too
		put(isReset(), leave)
		put(isProhibited(c.family, nftset.IPv4), leave)
		put(isProhibited(c.family, nftset.IPv6), leave)
	}
	refused := discard
	if first || c.family == ruleset.Inet && c.hook != unix.NF_INET_POST_ROUTING {
		refused = goTo("refuse")
	}
	if c.family == ruleset.Inet && first && s.has(fsm.Reject, enforce.Page) {
		put(metaIs(expr.MetaKeyIIFNAME, interfaceName("lo")...), isReset(), leave) // a reset that this node sends to itself
		put(hasMark(markReject), goTo("refuse"))
	}
	found(fsm.Reject, nil, refused, c.matches...)
	if s.has(fsm.Redirect, enforce.Page) {
		rules = slices.Concat(rules, c.dhcp(s), c.redirects(s, refused))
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
	handUp := join(setMark(markReject), goTo("hand_up"))
	return [][]expr.Any{join(isProtocol(c.family, nftset.IPv4), handUp), join(isProtocol(c.family, nftset.IPv6), handUp), dropIn(c.family)}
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
