package blocklayout

import (
	"slices"

	"github.com/google/nftables/expr"

	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// deviceChains returns the chains that the base chains of single devices call. Their names must stay the same across releases: a release
// does not touch chains that it does not know, so it could not delete the sets that they use.
func deviceChains() []chain {
	addresses := []nftrule.Match{nftrule.Source, nftrule.Dest}
	frames := append([]nftrule.Match{nftrule.SourceMAC, nftrule.DestMAC}, addresses...)
	with := func(m nftrule.Match, more []nftrule.Match) []nftrule.Match {
		return append([]nftrule.Match{m}, more...)
	}
	list := []chain{
		{name: "sent", hook: ruleset.HookEgress, matches: with(nftrule.SentTap, frames), limits: with(nftrule.SentTap, frames)},
		{name: "got", matches: with(nftrule.GotTap, frames), limits: with(nftrule.GotTap, frames), floods: nftrule.GotTap},
		// A switched packet counts towards limits where it comes in, but towards the limit of the receiver's tap where it leaves: only there the
		// receiver is known.
		{name: "enter", matches: with(nftrule.InTap, frames), limits: with(nftrule.InTap, frames)},
		{name: "leave", hook: ruleset.HookEgress, matches: with(nftrule.OutTap, frames), limits: []nftrule.Match{nftrule.OutTap},
			floods: nftrule.OutTap},
		// A packet that a program reads counts towards limits where it leaves, because our rules see it nowhere else.
		{name: "read", matches: with(nftrule.InTap, frames)},
		{name: "deliver", hook: ruleset.HookEgress, matches: with(nftrule.OutTap, frames), limits: with(nftrule.OutTap, frames),
			floods: nftrule.OutTap},
		{name: "tagged", hook: ruleset.HookEgress, matches: addresses, limits: addresses, depth: nftrule.PastTags},
		{name: "tagged_in", matches: addresses, limits: addresses, depth: nftrule.BehindTag},
	}
	for i := range list {
		list[i].family, list[i].list = ruleset.Netdev, chain.onIngress
		switch {
		case list[i].depth == nftrule.PastTags:
			list[i].list = chain.onTaggedEgress
		case list[i].hook == ruleset.HookEgress:
			list[i].list = chain.onEgress
		}
	}
	return list
}

// onIngress returns the rules for frames that arrive at a device. The node can't answer on devices, so reject and redirect drop.
func (c chain) onIngress(s setList) [][]expr.Any {
	rules := append(c.drops(s, fsm.Drop, fsm.Reject, fsm.Redirect), c.look(s, fsm.Ports, nil, nil, c.matches...)...)
	if c.depth == nftrule.Outer {
		rules = append(rules, nftrule.Jumps(nftrule.IsTagged(), "tagged_in")...) // the first tag has already been removed
	}
	return slices.Concat(rules, c.look(s, fsm.Limit, nil, nil, c.limits...), c.dropFloods(s, fsm.Drop, fsm.Reject, fsm.Redirect))
}

// onEgress returns the rules for frames that leave through a device. They ask the kernel for the protocol only if it has parsed the packet
// already: nftrule/egress_tags.go says why.
func (c chain) onEgress(s setList) [][]expr.Any {
	plain, parsed := c, c
	plain.depth, parsed.depth = nftrule.Untagged, nftrule.ParsedTag
	addresses := slices.DeleteFunc(slices.Clone(c.limits), func(m nftrule.Match) bool { return m != nftrule.Source && m != nftrule.Dest })
	return slices.Concat(
		plain.drops(s, fsm.Drop, fsm.Reject, fsm.Redirect),
		nftrule.Jumps(nftrule.BeginsWithTag(), "tagged"),
		plain.look(s, fsm.Ports, nil, nil, c.matches...),
		plain.look(s, fsm.Limit, nil, nil, c.limits...),
		parsed.look(s, fsm.Limit, nil, nil, addresses...),
		c.dropFloods(s, fsm.Drop, fsm.Reject, fsm.Redirect),
	)
}

// onTaggedEgress returns the rules for the addresses in frames with tags that leave through a device. Packets that the kernel has parsed
// are rate-limited by the calling chain, which knows whether they were counted on ingress.
func (c chain) onTaggedEgress(s setList) [][]expr.Any {
	return slices.Concat(
		c.drops(s, fsm.Drop, fsm.Reject, fsm.Redirect),
		c.look(s, fsm.Ports, nil, nil, c.matches...),
		[][]expr.Any{nftrule.Join(nftrule.IsParsed(), nftrule.Verdict(expr.VerdictReturn, ""))},
		c.look(s, fsm.Limit, nil, nil, c.limits...),
	)
}
