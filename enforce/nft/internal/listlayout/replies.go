package listlayout

import (
	"slices"

	"github.com/google/nftables/expr"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
)

func (s Set) newOnly() bool { return s.Base.Direction == enforce.NewOnly }

// seesReplies reports whether replies can pass a lookup chain. Behind a second VLAN tag, none does.
func (c Chain) seesReplies() bool { return c.Look == nftrule.Source && c.depth != nftrule.BehindTag }

func (c Chain) repliesName() string {
	return "replies_" + lookName(c.Look, c.Kind) + chainSuffix(c.depth)
}

// replyRules returns the rules for a packet whose source is in one of the sets. Only such packets pay for them. A reply returns to the base
// chain instead of being accepted, because its destination may be listed too.
func (c Chain) replyRules(sets []Set) (rules [][]expr.Any) {
	if !slices.ContainsFunc(sets, Set.newOnly) {
		return nil
	}
	drop := nftrule.GoTo(c.hitName())
	for _, s := range sets {
		if !s.newOnly() {
			rules = append(rules, nftrule.Join(c.address(), s.find(c.depth.Register(c.Family), false), drop))
		}
	}
	tests, pass := nftrule.MayBeReply(c.Family, c.Kind), expr.VerdictReturn
	if c.depth == nftrule.PastTags {
		// An unparsed frame must not return: the rules that follow would make newer kernels parse it, and misread its ports.
		parsed := Chain{Look: c.Look, Kind: c.Kind}
		rules = append(rules, nftrule.Join(nftrule.IsParsed(), nftrule.GoTo(parsed.repliesName())),
			nftrule.Verdict(expr.VerdictJump, lookName(nftrule.Dest, c.Kind)+chainSuffix(c.depth)))
		tests, pass = nftrule.MayBeUnparsedReply(c.Kind), expr.VerdictAccept
	}
	for _, test := range tests {
		rules = append(rules, nftrule.Join(test, nftrule.Verdict(pass, "")))
	}
	return append(rules, drop)
}
