package allvms

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// priority makes these rules run after those of other blocks.
const priority = -490

func render(p *plan) (rules restrict.Rules) {
	var t table.Table
	var nics []restrict.NICMatch
	if !p.Booting {
		t.Sets = p.InterfaceSets(&rules)
	}
	unreadable := table.Chain{Name: restrict.VLAN0}
	for _, m := range p.Measures {
		affected := p.MatchesOf(p.VMsOf(&m)...)
		nics = append(nics, affected...)
		set, chainsOf := restrict.Set{Name: m.Block + "_exempt", Matches: p.MatchesOf(m.Exempt...)}, allBut
		if p.Booting { // the node's own interfaces can't be told from those of VMs yet
			set, chainsOf = restrict.Set{Name: m.Block + "_vms", Matches: affected}, only
		}
		t.Sets = append(append(t.Sets, set.Declare()...), restrict.DropCounters(m.Block))
		if !p.Booting && m.Terms.Direction != fsm.In {
			unreadable.Rules = append(unreadable.Rules, "iifname != @"+set.NameFor(restrict.ByInterface)+" drop")
		}
		for _, d := range restrict.Directions(m.Terms.Direction) {
			chains, meters := chainsOf(set, &m, d)
			open, sets := openingRules(p, &m, d)
			chains[0].Rules = append(open, chains[0].Rules...)
			t.Sets, t.Chains = slices.Concat(t.Sets, meters, sets), append(t.Chains, chains...)
		}
	}
	for _, d := range restrict.Directions(fsm.Both) {
		t.Chains = append(t.Chains, entryChains(p.Measures, d)...)
	}
	t.Chains = append(t.Chains, unreadable)
	rules.Tables = restrict.Everywhere(t, nics)
	return rules
}

// entryChains returns the chains that send the packets of a direction to the chains of the blocks that they match.
func entryChains(measures []measure, d fsm.Direction) (chains []table.Chain) {
	var always, classify, ifPublic []string
	var networks []fsm.Network
	for _, m := range measures {
		if !slices.Contains(restrict.Directions(m.Terms.Direction), d) {
			continue
		}
		if networks == nil { // measures that are kept from an older state come last
			networks = m.Terms.Networks
		}
		for _, match := range matches(&m.Terms) {
			jump := match + " jump " + chainName(&m, d)
			if m.Terms.PublicOnly {
				classify, ifPublic = append(classify, match+" "+restrict.GotoPublic(d)), append(ifPublic, jump)
			} else {
				always = append(always, jump)
			}
		}
	}
	if rules := slices.Concat(always, classify); len(rules) > 0 {
		chains = append(chains, table.Chain{Name: restrict.Hook(d), Hook: restrict.Hook(d), Priority: priority, Rules: rules})
	}
	if len(ifPublic) > 0 {
		chains = append(chains, restrict.PublicChains(networks, d, ifPublic)...)
	}
	return chains
}

func chainName(m *measure, d fsm.Direction) string { return m.Block + "_" + string(d) }

// matches returns the match expressions for the packets of a block. Other packets are tested only against these.
func matches(b *terms) []string {
	if len(b.Ports) == 0 {
		return []string{"meta l4proto >= 0"} // all IP packets
	}
	return restrict.MatchPorts(b.Ports)
}

// firstChain returns the beginning of a block's chain, which lets packets of the exempt networks pass.
func firstChain(m *measure, d fsm.Direction) table.Chain {
	return table.Chain{Name: chainName(m, d), Rules: remoteRules(m.Terms.Remotes, d)}
}

func remoteRules(remotes []netip.Prefix, d fsm.Direction) (rules []string) {
	remote := "daddr"
	if d == fsm.In {
		remote = "saddr"
	}
	for _, p := range remotes {
		family := "ip6"
		if p.Addr().Is4() {
			family = "ip"
		}
		rules = append(rules, fmt.Sprintf("%s %s %s return", family, remote, p))
	}
	return rules
}

// openingRules returns the rules that let the packets of partial exemptions pass, and their sets.
func openingRules(p *plan, m *measure, d fsm.Direction) (rules []string, sets []table.Set) {
	for i, open := range m.Terms.Openings {
		if !slices.Contains(restrict.Directions(open.Direction), d) {
			continue
		}
		vms := restrict.Set{Name: fmt.Sprintf("%s_open%d", chainName(m, d), i), Matches: p.MatchesOf(open.VMs...)}
		sets = append(sets, vms.Declare()...)
		for _, match := range matches(&terms{Ports: open.Ports}) {
			for _, pass := range append(vms.Rules(d, "return"), remoteRules(open.Remotes, d)...) {
				rules = append(rules, match+" "+pass)
			}
		}
	}
	return rules, sets
}

// only returns a chain that applies a block to the NICs of a set, and the sets of its meters.
func only(vms restrict.Set, m *measure, d fsm.Direction) (chains []table.Chain, meters []table.Set) {
	chain, drops := firstChain(m, d), vms.Rules(d, restrict.Drop(m.Block))
	if len(m.Terms.Ports) == 0 {
		drops, meters = vms.Limit(m.Block, m.Terms.Rate, d)
	}
	spared, bounds := vms.SpareControl(m.Terms.Ports, d)
	chain.Rules = slices.Concat(chain.Rules, spared, drops)
	return []table.Chain{chain}, append(meters, bounds...)
}

// allBut returns chains that apply a block to all VMs outside a set, also to those that are not reported yet, and the sets of their meters.
func allBut(exempt restrict.Set, m *measure, d fsm.Direction) (chains []table.Chain, meters []table.Set) {
	name := restrict.ByInterface.Field(d)
	chain := firstChain(m, d)
	drops := table.Chain{Name: chain.Name + "_drop"}
	chain.Rules = restrict.ForAnyVM(d, append(exempt.Rules(d, "return"), chain.Rules...), drops.Name)
	for _, k := range []restrict.Key{restrict.ByInterface, restrict.BySharedIPv4, restrict.BySharedIPv6} {
		on := name + " @shared "
		if k == restrict.ByInterface {
			on = name + " != @shared "
		}
		rules, sets := restrict.SpareControl(m.Block, m.Terms.Ports, k, d)
		if len(m.Terms.Ports) == 0 {
			above, rates := restrict.DropAbove(m.Block, m.Terms.Rate, k, d)
			rules, sets = append(rules, above...), append(sets, rates...)
		}
		for _, rule := range rules {
			drops.Rules = append(drops.Rules, on+rule)
		}
		meters = append(meters, sets...)
	}
	if len(m.Terms.Ports) > 0 {
		drops.Rules = append(drops.Rules, restrict.Drop(m.Block))
	}
	return []table.Chain{chain, drops}, meters
}
