package blocklayout

import (
	"maps"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// chain describes a chain of the tables of blocks: which fields of a packet it looks up, and which rules it has for given sets.
type chain struct {
	family   nfnetlink.Family
	name     string
	sort     string // type of a base chain: "filter" or "route"; "" for other chains
	hook     uint32
	priority int32
	matches  []nftrule.Match
	// limits are the matches that rate limits use. They must count each packet once. So an interface is matched only where a packet comes in
	// through it or leaves through it, and an address in the first chain that a packet reaches.
	limits []nftrule.Match
	unless []expr.Any // condition under which the chain accepts a packet before it looks at any set
	// floods is the match that finds flooded frames: those that a bridge or switch sends to all interfaces, because they are broadcasts or
	// it does not know the port of their destination. Frames to the guest itself are found by its hardware address.
	floods nftrule.Match
	depth  nftrule.Depth // where the IP header is
	// tagged is the chain for frames with more VLAN tags than the kernel removes.
	tagged string
	// list returns the rules of the chain for the sets that its table has.
	list func(c chain, s setList) [][]expr.Any
	// needed reports whether the chain exists, given all sets; nil: always.
	needed func(s setList) bool
}

// chains returns every chain that the tables of these families can have, except for the base chains of single devices. enforce/DESIGN.md
// shows which packets reach which chain.
func chains(families ruleset.Families) []chain {
	return slices.DeleteFunc(append(nodeChains(), deviceChains()...), func(c chain) bool { return !slices.Contains(families, c.family) })
}

// nodeChains returns the chains of ruleset.NodeTables. Bridge hooks have the same numbers as inet hooks.
func nodeChains() []chain {
	all, links := []nftrule.Match{nftrule.InTap, nftrule.SourceMAC, nftrule.DestMAC, nftrule.Source, nftrule.Dest},
		[]nftrule.Match{nftrule.InTap, nftrule.SourceMAC}
	hooked := []chain{
		{family: ruleset.Bridge, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst, matches: all,
			limits: all, tagged: "tagged"},
		{family: ruleset.Bridge, name: "input", hook: unix.NF_INET_LOCAL_IN, priority: ruleset.PriorityFirst, matches: links,
			limits: links, unless: nftrule.NotReserved()},
		{family: ruleset.Bridge, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.OutTap, nftrule.DestMAC, nftrule.Dest},
			limits:  []nftrule.Match{nftrule.DestMAC}, tagged: "tagged_output", floods: nftrule.OutTap},
		{family: ruleset.Bridge, name: "postrouting", hook: unix.NF_INET_POST_ROUTING, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.OutTap},
			limits:  []nftrule.Match{nftrule.OutTap}, floods: nftrule.OutTap},
		{family: ruleset.Inet, name: "prerouting", hook: unix.NF_INET_PRE_ROUTING, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.InTap, nftrule.Source, nftrule.Dest},
			limits:  []nftrule.Match{nftrule.InTap, nftrule.Source, nftrule.Dest}},
		{family: ruleset.Inet, name: "output", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.Dest},
			limits:  []nftrule.Match{nftrule.Dest}},
		{family: ruleset.Inet, name: "postrouting", hook: unix.NF_INET_POST_ROUTING, priority: ruleset.PriorityAfterNAT,
			matches: []nftrule.Match{nftrule.OutTap, nftrule.Source, nftrule.Dest},
			limits:  []nftrule.Match{nftrule.OutTap}},
	}
	var list []chain
	for _, c := range hooked {
		c.sort, c.list, c.needed = "filter", chain.treatments, c.inUse
		list = append(list, c)
		c.sort, c.name, c.list, c.needed = "", c.name+"_answer", chain.answers, setList.answers
		list = append(list, c)
	}
	rejects := func(s setList) bool { return s.has(fsm.Reject, enforce.Page) }
	pages := func(s setList) bool { return s.has(enforce.Page) }
	list = append(list,
		chain{family: ruleset.ARP, name: "input", sort: "filter", hook: ruleset.HookARPIn, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.InTap}, list: chain.links},
		chain{family: ruleset.ARP, name: "output", sort: "filter", hook: ruleset.HookARPOut, priority: ruleset.PriorityFirst,
			matches: []nftrule.Match{nftrule.OutTap}, list: chain.links},
		chain{family: ruleset.Bridge, name: "tagged", hook: unix.NF_INET_PRE_ROUTING, matches: []nftrule.Match{nftrule.Source, nftrule.Dest},
			depth: nftrule.BehindTag,
			list:  chain.taggedRules},
		chain{family: ruleset.Bridge, name: "tagged_output", hook: unix.NF_INET_LOCAL_OUT, matches: []nftrule.Match{nftrule.Dest},
			depth: nftrule.PastTags,
			list:  chain.taggedRules},
		chain{family: ruleset.Inet, name: "refuse", list: chain.reject, needed: rejects},
		chain{family: ruleset.Bridge, name: "refuse", list: chain.refuse, needed: rejects},
		chain{family: ruleset.Bridge, name: "page", list: chain.page, needed: pages},
		chain{family: ruleset.Bridge, name: "page_reply", list: chain.pageReply, needed: pages},
		chain{family: ruleset.Bridge, name: "hand_up", list: chain.handUp, needed: setList.answers},
		chain{family: ruleset.Inet, name: "page_reply", list: chain.pageReply, needed: pages},
		chain{family: ruleset.Inet, name: "page_reroute", sort: "route", hook: unix.NF_INET_LOCAL_OUT, priority: ruleset.PriorityReroute,
			list: chain.pageReroute, needed: pages},
	)
	return append(list, retiredChains()...)
}

// namedSet is a set with the treatment of its elements.
type namedSet struct {
	id          nftset.ID
	name        string
	terms       enforce.Terms
	inFirstLook bool
}

// setList has all sets in the order of their rules.
type setList []namedSet

func listSets(sets map[nftset.ID]*nftset.Live) setList {
	var list setList
	direct := DirectOf(sets)
	for _, id := range nftset.Sorted(maps.Keys(sets)) {
		t, _ := nftset.Terms(id.Base.Class)
		list = append(list, namedSet{id, sets[id].Name, t, id.Base.Class == nftset.AnyClass || direct[id.Base]})
	}
	return list
}

func (s setList) has(kinds ...fsm.Kind) bool {
	return slices.ContainsFunc(s, func(n namedSet) bool { return slices.Contains(kinds, n.terms.Kind) })
}

func (s setList) answers() bool { return s.has(fsm.Reject, fsm.Redirect, enforce.Page) }

// action returns what happens to a packet that was found in a set with these terms.
type action func(enforce.Terms) []expr.Any

func always(do []expr.Any) action { return func(enforce.Terms) []expr.Any { return do } }

// look returns rules that look up fields of a packet in all sets of a kind of block. Each rule begins with the expressions in test. do may
// be nil if the sets are verdict maps.
func (c chain) look(s setList, k fsm.Kind, test []expr.Any, do action, matches ...nftrule.Match) [][]expr.Any {
	var rules [][]expr.Any
	for _, n := range s {
		for _, m := range matches {
			d := n.terms.Direction
			if n.id.Family != c.family || n.terms.Kind != k || !m.LooksFor(n.id.Base.Kind) || (d == fsm.In || d == fsm.Out) && d != m.Direction() {
				continue
			}
			rule := nftrule.Join(test, c.find(n, m))
			if do != nil {
				rule = append(rule, do(n.terms)...)
			}
			rules = append(rules, rule)
		}
	}
	return rules
}

// drops returns the rules that drop what is found in sets of these kinds.
func (c chain) drops(s setList, kinds ...fsm.Kind) (rules [][]expr.Any) {
	counted := slices.DeleteFunc(slices.Clone(c.matches), func(m nftrule.Match) bool { return m == c.floods })
	for _, k := range kinds {
		rules = append(rules, c.look(s, k, nil, always(nftrule.DropIn(c.family)), counted...)...)
	}
	return rules
}

// dropFloods returns the last rules of a chain, which drop flooded frames to interfaces in sets of these kinds. These frames were not
// addressed to the guest, so they are not counted: an inverted lookup leaves the counters of elements alone. Frames to other interfaces
// leave the chain before the drop.
func (c chain) dropFloods(s setList, kinds ...fsm.Kind) [][]expr.Any {
	if c.floods == 0 {
		return nil
	}
	var others []expr.Any
	for _, n := range s {
		d := n.terms.Direction
		otherWay := (d == fsm.In || d == fsm.Out) && d != c.floods.Direction()
		if n.id.Family != c.family || !slices.Contains(kinds, n.terms.Kind) || !c.floods.LooksFor(n.id.Base.Kind) || otherWay {
			continue
		}
		found := c.find(n, c.floods)
		found[len(found)-1] = &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: n.name, Invert: true}
		others = append(others, found...)
	}
	if len(others) == 0 {
		return nil
	}
	return [][]expr.Any{append(others, nftrule.Verdict(expr.VerdictReturn, "")...), nftrule.DropIn(c.family)}
}

// treatments returns the rules of a base chain, the strictest treatment first.
func (c chain) treatments(s setList) [][]expr.Any {
	rules := c.firstLook(s)
	if c.unless != nil {
		rules = append(rules, nftrule.Join(c.unless, nftrule.Verdict(expr.VerdictAccept, "")))
	}
	rules = append(rules, c.drops(s, fsm.Drop)...)
	if c.tagged != "" {
		rules = append(rules, nftrule.Jumps(nftrule.IsTagged(), c.tagged)...)
	}
	rules = append(rules, c.look(s, fsm.Ports, nil, nil, c.matches...)...)
	if s.answers() {
		rules = append(rules, nftrule.Verdict(expr.VerdictJump, c.name+"_answer"))
	}
	return append(append(rules, c.limit(s, c.limits...)...), c.dropFloods(s, fsm.Drop)...)
}

// limit returns the rules of rate limits. Packets that an earlier chain has counted skip them: those from a bridge of this node, and those
// that the node sends to itself.
func (c chain) limit(s setList, matches ...nftrule.Match) [][]expr.Any {
	rules := c.look(s, fsm.Limit, nil, nil, matches...)
	if c.hook != unix.NF_INET_PRE_ROUTING || len(rules) == 0 {
		return rules
	}
	leave := nftrule.Verdict(expr.VerdictReturn, "")
	if c.family == ruleset.Inet {
		counted := [][]expr.Any{nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), leave),
			nftrule.Join(nftrule.MetaIs(expr.MetaKeyIIFNAME, nftrule.InterfaceName("lo")...), leave)}
		return slices.Concat(c.look(s, fsm.Limit, nil, nil, nftrule.InTap), counted, c.look(s, fsm.Limit, nil, nil, nftrule.Source, nftrule.Dest))
	}
	return append([][]expr.Any{nftrule.Join(nftrule.FromGuestBridge(), leave), nftrule.Join(nftrule.ToGuestBridge(), leave)}, rules...)
}

// links returns the rules of a base chain that matches packets by interface only, and answers none.
func (c chain) links(s setList) [][]expr.Any {
	return append(c.drops(s, fsm.Drop), c.look(s, fsm.Limit, nil, nil, c.matches...)...)
}

// taggedRules returns the rules for addresses in frames that still have VLAN tags. The node answers none of them.
func (c chain) taggedRules(s setList) [][]expr.Any {
	return slices.Concat(c.drops(s, fsm.Drop), c.look(s, fsm.Ports, nil, nil, c.matches...), c.drops(s, fsm.Reject, fsm.Redirect),
		c.limit(s, c.matches...))
}

// find looks up a field of the packet in a set. If the set is a verdict map, the packet goes to the chain that the map has for it.
func (c chain) find(n namedSet, m nftrule.Match) []expr.Any {
	var protocol []expr.Any
	lookup := &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: n.name}
	if m == nftrule.Source || m == nftrule.Dest {
		protocol, lookup.SourceRegister = c.depth.IsProtocol(c.family, n.id.Base.Kind), c.depth.Register(c.family)
	}
	if n.id.Base.Chained() {
		lookup.IsDestRegSet, lookup.DestRegister = true, unix.NFT_REG_VERDICT
	}
	return append(nftrule.Join(protocol, c.field(n.id.Base, m)), lookup)
}

// field loads a field of the packet as a key of a set.
func (c chain) field(b nftset.Base, m nftrule.Match) []expr.Any {
	switch m {
	case nftrule.InTap, nftrule.GotTap:
		return []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1}}
	case nftrule.OutTap, nftrule.SentTap:
		return []expr.Any{&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: unix.NFT_REG_1}}
	case nftrule.SourceMAC:
		return []expr.Any{nftrule.Load(expr.PayloadBaseLLHeader, 6, 6)}
	case nftrule.DestMAC:
		return []expr.Any{nftrule.Load(expr.PayloadBaseLLHeader, 0, 6)}
	default:
		return nftrule.Join(c.depth.Address(c.family, m, b.Kind), nftrule.Shorten(b, c.depth.Register(c.family)))
	}
}
