package nft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// listBase identifies a set with prefixes from lists: those of one IP version, length and direction.
type listBase struct {
	direction fsm.Direction
	base      nftset.Base
}

func (b listBase) String() string { return fmt.Sprintf("%s_%s", b.direction, b.base) }

// name returns the set's name in the kernel. Each time its content is loaded anew, the set is replaced by the next generation.
func (b listBase) name(generation int) string {
	return fmt.Sprintf("%s_%s", b.direction, b.base.Name(generation))
}

// parseListName is the inverse of listBase.name.
func parseListName(s string) (b listBase, generation int, ok bool) {
	direction, rest, _ := strings.Cut(s, "_")
	b.direction = fsm.Direction(direction)
	if b.direction != fsm.In && b.direction != fsm.Out && b.direction != fsm.Both {
		return b, 0, false
	}
	b.base, generation, ok = nftset.ParseName(rest)
	return b, generation, ok && b.name(generation) == s && (b.base.Kind == nftset.IPv4 || b.base.Kind == nftset.IPv6)
}

func (b listBase) compare(o listBase) int {
	return cmp.Or(cmp.Compare(b.base.Kind, o.base.Kind), cmp.Compare(o.base.Bits, b.base.Bits),
		cmp.Compare(b.direction, o.direction))
}

// keyOfList returns the location of an element in the kernel.
func keyOfList(e enforce.ListElement) (listBase, nfnetlink.Key) {
	b, k := nftset.KeyOfPrefix(e.Prefix)
	return listBase{e.Direction, b}, k
}

// looks reports whether packets are looked up in the set by this field. Packets from a listed address are outgoing, packets to it incoming.
func (b listBase) looks(m nftrule.Match) bool {
	return m == nftrule.Source && b.direction != fsm.In || m == nftrule.Dest && b.direction != fsm.Out
}

// listChain is a chain of the tables of lists. A base chain sends the packets of each protocol to chains that look up an address. These
// lookup chains have the field look set, and no hook.
type listChain struct {
	family   nfnetlink.Family
	name     string
	hook     uint32
	priority int32
	matches  []nftrule.Match
	look     nftrule.Match // of a chain that a base chain calls: the field that it looks up
	kind     nftset.Kind   // of such a chain: IPv4 or IPv6
	hit      bool          // this chain counts and drops the packets that a lookup chain has found
	depth    nftrule.Depth // where the IP header is
	// tagged is the depth of the address in frames with more VLAN tags than the kernel removes. There is a chain for them.
	tagged nftrule.Depth
}

// hooked reports whether the chain is a base chain. Base chains of family netdev belong to single devices.
func (c listChain) hooked() bool {
	return c.look == 0 && c.depth == nftrule.Outer && c.family != ruleset.Netdev
}

// listChains returns the chains of the tables of these families, each after the chains that it calls. On bridges and in the node's own
// stack, lists are looked up at the same hooks as the addresses of blocks, for the same reasons. On devices all addresses are looked up on
// every path.
func listChains(families ruleset.Families) []listChain {
	var all []listChain
	for _, f := range families {
		for _, m := range []nftrule.Match{nftrule.Source, nftrule.Dest} {
			for _, k := range []nftset.Kind{nftset.IPv4, nftset.IPv6} {
				for _, d := range []nftrule.Depth{nftrule.Outer, nftrule.BehindTag, nftrule.PastTags} {
					if d != nftrule.Outer && f == ruleset.Inet || d == nftrule.PastTags && m == nftrule.Source && f == ruleset.Bridge {
						continue
					}
					all = append(all,
						listChain{family: f, name: hitChain(m, k) + chainSuffix(d), look: m, kind: k, depth: d, hit: true},
						listChain{family: f, name: lookName(m, k) + chainSuffix(d), look: m, kind: k, depth: d},
					)
				}
			}
		}
	}
	both := []nftrule.Match{nftrule.Source, nftrule.Dest}
	all = append(all,
		listChain{family: ruleset.Netdev, name: "tagged", matches: both, depth: nftrule.BehindTag},
		listChain{family: ruleset.Netdev, name: "tagged_output", matches: both, depth: nftrule.PastTags},
		listChain{family: ruleset.Netdev, name: listIngress, matches: both, tagged: nftrule.BehindTag}, // the kernel has taken one tag off
		listChain{family: ruleset.Netdev, name: listEgress, matches: both, tagged: nftrule.PastTags},
		listChain{family: ruleset.Bridge, name: "tagged", matches: both, depth: nftrule.BehindTag},
		listChain{family: ruleset.Bridge, name: "tagged_output", matches: []nftrule.Match{nftrule.Dest}, depth: nftrule.PastTags},
		listChain{family: ruleset.Bridge, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst, matches: both,
			tagged: nftrule.BehindTag},
		listChain{family: ruleset.Bridge, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.Dest}, tagged: nftrule.PastTags},
		listChain{family: ruleset.Inet, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst, matches: both},
		listChain{family: ruleset.Inet, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.Dest}},
		listChain{family: ruleset.Inet, name: "postrouting", hook: unix.NF_INET_POST_ROUTING, priority: ruleset.PriorityAfterNAT, matches: both},
	)
	return slices.DeleteFunc(all, func(c listChain) bool { return !slices.Contains(families, c.family) })
}

// Chains that the base chains of devices call.
const (
	listIngress = "ingress"
	listEgress  = "egress"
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

// declareLists declares the tables for the sets of prefixes in force. The sets themselves are not included: they are created and deleted
// one by one, since a large one takes the kernel some time.
func declareLists(families ruleset.Families, sets []listSet, coarse ...coarseSet) ruleset.Ruleset {
	r := ruleset.New(families)
	for _, c := range listChains(families) {
		t := r[c.family]
		spec := &ruleset.Chain{Rules: ruleset.MarshalRules(c.family, append(c.firstLook(sets, coarse), c.rules(sets)...))}
		if c.hooked() {
			spec.Type, spec.Hook, spec.Priority, spec.Policy = "filter", c.hook, c.priority, ruleset.PolicyAccept
		}
		t.Chains[c.name] = spec
		if c.hasHits() {
			t.Sets[hitSet(c.look, c.kind)] = hitSpec(c.kind)
		}
	}
	r[families.Home()].Sets[ruleset.MarkerSet] = ruleset.MarkerSpec()
	return r
}

// spec declares a set of prefixes. It has no counters, because they would take half of its memory.
func (b listBase) spec(size uint32) *ruleset.Set {
	s := ruleset.NewSet(b.base.Kind.DataType())
	s.Size, s.Addresses = size, true
	return s
}

// listSet is a set that rules look into.
type listSet struct {
	base listBase
	name string
}

func sortSets(sets []listSet) []listSet {
	slices.SortFunc(sets, func(a, b listSet) int { return cmp.Or(a.base.compare(b.base), strings.Compare(a.name, b.name)) })
	return sets
}

// setsInRule limits how many sets one rule looks into, because the kernel stores at most 4 KiB of a rule.
const setsInRule = 24

// rules returns the rules of the chain for the sets.
func (c listChain) rules(sets []listSet) (rules [][]expr.Any) {
	put := func(rule ...expr.Any) { rules = append(rules, rule) }
	if c.look == 0 {
		for _, m := range c.matches {
			for _, k := range []nftset.Kind{nftset.IPv4, nftset.IPv6} {
				if slices.ContainsFunc(sets, func(s listSet) bool { return s.base.base.Kind == k && s.base.looks(m) }) {
					put(append(c.depth.IsProtocol(c.family, k), &expr.Verdict{Kind: expr.VerdictJump, Chain: lookName(m, k) + chainSuffix(c.depth)})...)
				}
			}
		}
		if c.family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING && len(rules) > 0 { // packets from a bridge were looked up there
			rules = slices.Insert(rules, 0, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), nftrule.Verdict(expr.VerdictAccept, "")))
		}
		return c.withTagged(rules)
	}
	if c.hit {
		return c.hitRules()
	}
	var mine []listSet // longest prefixes first
	for _, s := range sets {
		if s.base.base.Kind == c.kind && s.base.looks(c.look) {
			mine = append(mine, s)
		}
	}
	if len(mine) == 0 {
		return nil
	}
	// Nearly every packet is in none of the sets. One rule loads its address once, masks it to shorter and shorter lengths, and returns if no
	// set has it. Packets that pass this rule are counted and dropped.
	found := &expr.Verdict{Kind: expr.VerdictGoto, Chain: hitChain(c.look, c.kind) + chainSuffix(c.depth)}
	last := mine[max(0, len(mine)-setsInRule):]
	for _, s := range mine[:len(mine)-len(last)] {
		put(slices.Concat(c.address(), s.find(c.depth.Register(c.family), false), []expr.Any{found})...)
	}
	none := c.address()
	for _, s := range last {
		none = append(none, s.find(c.depth.Register(c.family), true)...)
	}
	put(append(none, &expr.Verdict{Kind: expr.VerdictReturn})...)
	if c.depth != nftrule.Outer && c.family == ruleset.Bridge {
		// In a copy that nft has loaded, frames with tags miss the rule above, and must miss this one, too.
		return append(rules, append(nftrule.ProtocolHint(c.kind), found))
	}
	put(found)
	return rules
}

// withTagged adds the jumps to the chain for frames with tags to the rules of a chain, if it needs them.
func (c listChain) withTagged(rules [][]expr.Any) [][]expr.Any {
	if c.tagged == nftrule.Outer || len(rules) == 0 {
		return rules
	}
	to := "tagged" + strings.TrimPrefix(chainSuffix(c.tagged), "_tagged")
	if c.family == ruleset.Netdev && c.tagged == nftrule.PastTags {
		return append(nftrule.Jumps(nftrule.BeginsWithTag(), to), rules...) // before all other rules: see egress_tags.go
	}
	return append(rules, nftrule.Jumps(nftrule.IsTagged(), to)...)
}

// address loads what the chain looks up. The calling chain has tested the protocol, but nft needs the test in the same rule: see
// printable.go.
func (c listChain) address() []expr.Any {
	if c.depth == nftrule.Outer && c.family != ruleset.Netdev {
		return nftrule.Join(nftrule.IsProtocol(c.family, c.kind), nftrule.Outer.Address(c.family, c.look, c.kind))
	}
	return c.depth.Address(c.family, c.look, c.kind)
}

// find masks the loaded address to the prefix length of the set and looks it up. With absent, the rule continues if the address is not in
// the set.
func (s listSet) find(register uint32, absent bool) []expr.Any {
	return append(nftrule.Shorten(s.base.base, register), &expr.Lookup{SourceRegister: register, SetName: s.name, Invert: absent})
}
