package blocklayout

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// answers returns the rules of the chain that a base chain calls for packets that the node answers: rejects first, then redirects.
func (c chain) answers(s setList) [][]expr.Any {
	first := c.hook == unix.NF_INET_PRE_ROUTING
	leave, discard := nftrule.Verdict(expr.VerdictReturn, ""), nftrule.DropIn(c.family)
	var rules [][]expr.Any
	put := func(parts ...[]expr.Any) { rules = append(rules, nftrule.Join(parts...)) }
	found := func(k fsm.Kind, test, do []expr.Any, matches ...nftrule.Match) {
		rules = append(rules, c.look(s, k, test, always(do), matches...)...)
	}

	if c.family == ruleset.Bridge && first {
		put(nftrule.ToGuestBridge(), leave) // the previous bridge has already answered this request, or this is its answer
	}
	if c.family == ruleset.Bridge {
		put(nftrule.IsARP(), leave)
	}
	put(nftrule.IsNeighbour(c.family), leave)
	if !first { // let the node's answers pass: they are from or to the target, too
		put(nftrule.IsReset(), leave)
		put(nftrule.IsProhibited(c.family, nftset.IPv4), leave)
		put(nftrule.IsProhibited(c.family, nftset.IPv6), leave)
	}
	refused := discard
	if first || c.family == ruleset.Inet && c.hook != unix.NF_INET_POST_ROUTING {
		refused = nftrule.GoTo("refuse")
	}
	if c.family == ruleset.Inet && first && s.has(fsm.Reject, enforce.Page) {
		// a reset that this node sends to itself
		put(nftrule.MetaIs(expr.MetaKeyIIFNAME, nftrule.InterfaceName("lo")...), nftrule.IsReset(), leave)
		put(nftrule.HasMark(nftrule.MarkReject), nftrule.GoTo("refuse"))
	}
	found(fsm.Reject, nil, refused, c.matches...)
	if s.has(fsm.Redirect, enforce.Page) {
		rules = slices.Concat(rules, c.dhcp(s), c.redirects(s, refused))
	}
	return rules
}

// reject returns the rules that answer TCP with a reset and everything else with "administratively prohibited".
func (chain) reject(setList) [][]expr.Any {
	return [][]expr.Any{nftrule.Join(nftrule.L4(unix.IPPROTO_TCP), nftrule.Reset()), nftrule.Prohibit()}
}

// refuse returns the rules for frames that only pass a bridge. They are marked and handed to the node's own network stack, which rejects
// packets with the mark.
func (c chain) refuse(setList) [][]expr.Any {
	handUp := nftrule.Join(nftrule.SetMark(nftrule.MarkReject), nftrule.GoTo("hand_up"))
	return [][]expr.Any{nftrule.Join(nftrule.IsProtocol(c.family, nftset.IPv4), handUp),
		nftrule.Join(nftrule.IsProtocol(c.family, nftset.IPv6), handUp), nftrule.DropIn(c.family)}
}

// handUp returns the rules that address a frame to the bridge on which it came in, so that the node's own stack receives it. Newer
// kernels also find IP packets inside PPPoE and behind a second tag. These are dropped: the stack would not answer them as IP packets, but
// give them to whatever else takes such frames.
func (c chain) handUp(s setList) [][]expr.Any {
	discard := nftrule.DropIn(c.family)
	rules := [][]expr.Any{nftrule.Join(nftrule.EtherTypeIs(0, unix.ETH_P_PPP_SES), discard)}
	for _, tag := range nftrule.BeginsWithTag() {
		rules = append(rules, nftrule.Join(tag, nftrule.EtherTypeIs(1, unix.ETH_P_PPP_SES), discard),
			nftrule.Join(tag, nftrule.EtherTypeIs(1, unix.ETH_P_8021Q), discard))
	}
	rules = append(rules, c.look(s, enforce.Bridge, nil, func(t enforce.Terms) []expr.Any { return nftrule.Address(t.Bridge) },
		nftrule.InTap)...)
	return append(rules, discard)
}
