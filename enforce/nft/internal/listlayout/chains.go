// Package listlayout declares the chains and sets that enforce lists, and analyses the tables that the kernel has for them. It has no I/O.
package listlayout

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Base identifies a set with prefixes from lists: those of one IP version, length and direction.
type Base struct {
	Direction fsm.Direction
	Base      nftset.Base
}

func (b Base) String() string { return fmt.Sprintf("%s_%s", b.Direction, b.Base) }

// Name returns the set's name in the kernel. Each time its content is loaded anew, the set is replaced by the next generation.
func (b Base) Name(generation int) string {
	return fmt.Sprintf("%s_%s", b.Direction, b.Base.Name(generation))
}

// ParseName is the inverse of Base.Name.
func ParseName(s string) (b Base, generation int, ok bool) {
	direction, rest, _ := strings.Cut(s, "_")
	b.Direction = fsm.Direction(direction)
	if !slices.Contains([]fsm.Direction{fsm.In, fsm.Out, fsm.Both, enforce.NewOnly}, b.Direction) {
		return b, 0, false
	}
	b.Base, generation, ok = nftset.ParseName(rest)
	return b, generation, ok && b.Name(generation) == s && (b.Base.Kind == nftset.IPv4 || b.Base.Kind == nftset.IPv6)
}

func (b Base) compare(o Base) int {
	return cmp.Or(cmp.Compare(b.Base.Kind, o.Base.Kind), cmp.Compare(o.Base.Bits, b.Base.Bits),
		cmp.Compare(b.Direction, o.Direction))
}

// KeyOf returns the location of an element in the kernel.
func KeyOf(e enforce.ListElement) (Base, nfnetlink.Key) {
	b, k := nftset.KeyOfPrefix(e.Prefix)
	return Base{e.Direction, b}, k
}

// looks reports whether packets are looked up in the set by this field. Packets from a listed address are outgoing, packets to it incoming.
func (b Base) looks(m nftrule.Match) bool {
	return m == nftrule.Source && b.Direction != fsm.In || m == nftrule.Dest && (b.Direction == fsm.In || b.Direction == fsm.Both)
}

// Chain is a chain of the tables of lists. A base chain sends the packets of each protocol to chains that look up an address. These
// lookup chains have the field look set, and no hook.
type Chain struct {
	Family   nfnetlink.Family
	name     string
	hook     uint32
	priority int32
	matches  []nftrule.Match
	Look     nftrule.Match // of a chain that a base chain calls: the field that it looks up
	Kind     nftset.Kind   // of such a chain: IPv4 or IPv6
	hit      bool          // this chain counts and drops the packets that a lookup chain has found
	replies  bool          // this chain lets found packets pass if they may be replies, and no full block has their source
	depth    nftrule.Depth // where the IP header is
	// tagged is the depth of the address in frames with more VLAN tags than the kernel removes. There is a chain for them.
	tagged nftrule.Depth
}

// hooked reports whether the chain is a base chain. Base chains of family netdev belong to single devices.
func (c Chain) hooked() bool {
	return c.Look == 0 && c.depth == nftrule.Outer && c.Family != ruleset.Netdev
}

// Chains returns the chains of the tables of these families, each after the chains that it calls. On bridges and in the node's own
// stack, lists are looked up at the same hooks as the addresses of blocks, for the same reasons. On devices all addresses are looked up on
// every path.
func Chains(families ruleset.Families) []Chain {
	var all []Chain
	for _, f := range families {
		for _, m := range []nftrule.Match{nftrule.Source, nftrule.Dest} {
			for _, k := range []nftset.Kind{nftset.IPv4, nftset.IPv6} {
				for _, d := range []nftrule.Depth{nftrule.Outer, nftrule.BehindTag, nftrule.PastTags} {
					if d != nftrule.Outer && f == ruleset.Inet || d == nftrule.PastTags && m == nftrule.Source && f == ruleset.Bridge {
						continue
					}
					all = append(all, lookupChains(Chain{Family: f, Look: m, Kind: k, depth: d})...)
				}
			}
		}
	}
	both := []nftrule.Match{nftrule.Source, nftrule.Dest}
	all = append(all,
		Chain{Family: ruleset.Netdev, name: "tagged", matches: both, depth: nftrule.BehindTag},
		Chain{Family: ruleset.Netdev, name: "tagged_output", matches: both, depth: nftrule.PastTags},
		Chain{Family: ruleset.Netdev, name: Ingress, matches: both, tagged: nftrule.BehindTag}, // the kernel has taken one tag off
		Chain{Family: ruleset.Netdev, name: Egress, matches: both, tagged: nftrule.PastTags},
		Chain{Family: ruleset.Bridge, name: "tagged", matches: both, depth: nftrule.BehindTag},
		Chain{Family: ruleset.Bridge, name: "tagged_output", matches: []nftrule.Match{nftrule.Dest}, depth: nftrule.PastTags},
		Chain{Family: ruleset.Bridge, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst, matches: both,
			tagged: nftrule.BehindTag},
		Chain{Family: ruleset.Bridge, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.Dest}, tagged: nftrule.PastTags},
		Chain{Family: ruleset.Inet, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst, matches: both},
		Chain{Family: ruleset.Inet, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.Dest}},
		Chain{Family: ruleset.Inet, name: "postrouting", hook: unix.NF_INET_POST_ROUTING, priority: ruleset.PriorityAfterNAT, matches: both},
	)
	return slices.DeleteFunc(all, func(c Chain) bool { return !slices.Contains(families, c.Family) })
}

// lookupChains returns a lookup chain, after the chains in which the packets that it finds continue.
func lookupChains(look Chain) []Chain {
	hit, replies := look, look
	look.name = lookName(look.Look, look.Kind) + chainSuffix(look.depth)
	hit.name, hit.hit = look.hitName(), true
	replies.name, replies.replies = look.repliesName(), true
	if !look.seesReplies() {
		return []Chain{hit, look}
	}
	return []Chain{hit, replies, look}
}

// Chains that the base chains of devices call.
const (
	Ingress = "ingress"
	Egress  = "egress"
)

// chainSuffix returns the end of the names of chains for this depth.
func chainSuffix(d nftrule.Depth) string { return [...]string{"", "_tagged", "_tagged_output"}[d] }

func lookName(m nftrule.Match, k nftset.Kind) string {
	side, version := "source", "_4"
	if m == nftrule.Dest {
		side = "dest"
	}
	if k == nftset.IPv6 {
		version = "_6"
	}
	return side + version
}

// Declare declares the tables for the sets of prefixes in force. The sets themselves are not included: they are created and deleted
// one by one, since a large one takes the kernel some time.
func Declare(families ruleset.Families, sets []Set, coarse ...CoarseSet) ruleset.Ruleset {
	r := ruleset.New(families)
	for _, c := range Chains(families) {
		t := r[c.Family]
		spec := &ruleset.Chain{Rules: ruleset.MarshalRules(c.Family, append(c.firstLook(sets, coarse), c.rules(sets)...))}
		if len(spec.Rules) == 0 && (c.hooked() || c.replies) {
			continue // even an empty hook costs each packet time
		}
		if c.hooked() {
			spec.Type, spec.Hook, spec.Priority, spec.Policy = "filter", c.hook, c.priority, ruleset.PolicyAccept
		}
		t.Chains[c.name] = spec
		if c.HasHits() {
			t.Sets[HitSet(c.Look, c.Kind)] = hitSpec(c.Kind)
		}
	}
	r[families.Home()].Sets[ruleset.MarkerSet] = ruleset.MarkerSpec()
	return r
}

// Spec declares a set of prefixes. It has no counters, because they would take half of its memory.
func (b Base) Spec(size uint32) *ruleset.Set {
	s := ruleset.NewSet(b.Base.Kind.DataType())
	s.Size, s.Addresses = size, true
	return s
}

// Set is a set that rules look into.
type Set struct {
	Base Base
	Name string
}

// SortSets sorts sets in place into the order of their rules, and returns them.
func SortSets(sets []Set) []Set {
	slices.SortFunc(sets, func(a, b Set) int { return cmp.Or(a.Base.compare(b.Base), strings.Compare(a.Name, b.Name)) })
	return sets
}

// setsInRule limits how many sets one rule looks into, because the kernel stores at most 4 KiB of a rule.
const setsInRule = 24

// rules returns the rules of the chain for the sets.
func (c Chain) rules(sets []Set) (rules [][]expr.Any) {
	put := func(rule ...expr.Any) { rules = append(rules, rule) }
	if c.Look == 0 {
		for _, m := range c.matches {
			for _, k := range []nftset.Kind{nftset.IPv4, nftset.IPv6} {
				if slices.ContainsFunc(sets, func(s Set) bool { return s.Base.Base.Kind == k && s.Base.looks(m) }) {
					put(append(c.depth.IsProtocol(c.Family, k), &expr.Verdict{Kind: expr.VerdictJump, Chain: lookName(m, k) + chainSuffix(c.depth)})...)
				}
			}
		}
		if c.Family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING && len(rules) > 0 { // packets from a bridge were looked up there
			rules = slices.Insert(rules, 0, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), nftrule.Verdict(expr.VerdictAccept, "")))
		}
		return c.withTagged(rules)
	}
	if c.hit {
		return c.hitRules()
	}
	var mine []Set // longest prefixes first
	for _, s := range sets {
		if s.Base.Base.Kind == c.Kind && s.Base.looks(c.Look) {
			mine = append(mine, s)
		}
	}
	if c.replies {
		return c.replyRules(mine)
	}
	if len(mine) == 0 {
		return nil
	}
	// Nearly every packet is in none of the sets. One rule loads its address once, masks it to shorter and shorter lengths, and returns if no
	// set has it. Packets that pass this rule are counted and dropped, unless they pass as replies.
	found := &expr.Verdict{Kind: expr.VerdictGoto, Chain: c.hitName()}
	if c.seesReplies() && slices.ContainsFunc(mine, Set.newOnly) {
		found.Chain = c.repliesName()
	}
	last := mine[max(0, len(mine)-setsInRule):]
	for _, s := range mine[:len(mine)-len(last)] {
		put(slices.Concat(c.address(), s.find(c.depth.Register(c.Family), false), []expr.Any{found})...)
	}
	none := c.address()
	for _, s := range last {
		none = append(none, s.find(c.depth.Register(c.Family), true)...)
	}
	put(append(none, &expr.Verdict{Kind: expr.VerdictReturn})...)
	if c.depth != nftrule.Outer && c.Family == ruleset.Bridge {
		// In a copy that nft has loaded, frames with tags miss the rule above, and must miss this one, too.
		return append(rules, append(nftrule.ProtocolHint(c.Kind), found))
	}
	put(found)
	return rules
}

// withTagged adds the jumps to the chain for frames with tags to the rules of a chain, if it needs them.
func (c Chain) withTagged(rules [][]expr.Any) [][]expr.Any {
	if c.tagged == nftrule.Outer || len(rules) == 0 {
		return rules
	}
	to := "tagged" + strings.TrimPrefix(chainSuffix(c.tagged), "_tagged")
	if c.Family == ruleset.Netdev && c.tagged == nftrule.PastTags {
		return append(nftrule.Jumps(nftrule.BeginsWithTag(), to), rules...) // before all other rules: see nftrule/egress_tags.go
	}
	return append(rules, nftrule.Jumps(nftrule.IsTagged(), to)...)
}

// address loads what the chain looks up. The calling chain has tested the protocol, but nft needs the test in the same rule: see
// nftrule/printable.go.
func (c Chain) address() []expr.Any {
	if c.depth == nftrule.Outer && c.Family != ruleset.Netdev {
		return nftrule.Join(nftrule.IsProtocol(c.Family, c.Kind), nftrule.Outer.Address(c.Family, c.Look, c.Kind))
	}
	return c.depth.Address(c.Family, c.Look, c.Kind)
}

// find masks the loaded address to the prefix length of the set and looks it up. With absent, the rule continues if the address is not in
// the set.
func (s Set) find(register uint32, absent bool) []expr.Any {
	return append(nftrule.Shorten(s.Base.Base, register), &expr.Lookup{SourceRegister: register, SetName: s.Name, Invert: absent})
}

// Near iterates over the prefixes of the set's length that overlap g: one, or up to 256 inside of g.
func (b Base) Near(g netip.Prefix) iter.Seq[netip.Prefix] {
	const maxExtraBits = 8 // how much longer than g they may be, in bits
	return func(yield func(netip.Prefix) bool) {
		bits := int(b.Base.Bits)
		if g.Addr().Is4() != (b.Base.Kind == nftset.IPv4) || bits > g.Bits()+maxExtraBits {
			return
		}
		for a := g.Masked().Addr(); g.Contains(a); {
			p, err := a.Prefix(bits)
			if err != nil || !yield(p) {
				return
			}
			a = netipx.PrefixLastIP(p).Next()
		}
	}
}
