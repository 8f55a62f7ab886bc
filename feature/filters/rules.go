package filters

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// priority makes these rules run after those of ordinary blocks.
const priority = -490

// The chains that all blocks share.
const (
	spared    = "spared"     // accepts what no block may drop
	byAddress = "by_address" // finds the chain of a VM whose interface is not known
)

// nameFor returns a name for a set or a chain that stands for any text.
func nameFor(kind, text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s_%x", kind, sum[:8])
}

// renderer keeps the lists of its last plan, because their sets take long to make.
type renderer struct{ lists map[string]*list }

// layout is a table that is being rendered.
type layout struct {
	table.Table
	plan  *plan
	rules restrict.Rules
	nics  []restrict.NICMatch
	lists map[string]*list
}

func (r *renderer) render(p *plan) restrict.Rules {
	l := &layout{plan: p, lists: map[string]*list{}, rules: restrict.Rules{Needs: map[string][]string{}}}
	var entry, vms []string
	ofVM, added := map[string][]*measure{}, map[string]bool{}
	for i := range p.Measures {
		m := &p.Measures[i]
		if name := m.Terms.List; name != "" && l.lists[name] == nil {
			l.lists[name] = listOf(name, p.Shared, r.lists[name])
			l.Sets = append(l.Sets, l.lists[name].sets...)
		}
		if !added[m.Block] {
			added[m.Block] = true
			l.addBlock(m)
		}
		if m.VM == "" {
			entry = append(entry, calls(m)...)
			continue
		}
		if ofVM[m.VM] == nil {
			vms = append(vms, m.VM)
		}
		ofVM[m.VM] = append(ofVM[m.VM], m)
	}
	r.lists = l.lists
	if len(entry) > 0 && !p.Booting {
		l.Sets = append(l.Sets, p.InterfaceSets(&l.rules)...)
	}
	l.addSpared()
	entry = append(entry, l.addVMs(vms, ofVM)...)
	l.Chains = append(l.Chains, table.Chain{Name: restrict.Hook(fsm.In), Hook: restrict.Hook(fsm.In), Priority: priority, Rules: entry})
	l.rules.Tables = restrict.Everywhere(l.Table, l.nics)
	return l.rules
}

func (l *layout) addChain(name string, rules ...[]string) {
	l.Chains = append(l.Chains, table.Chain{Name: name, Rules: slices.Concat(rules...)})
}

func (l *layout) addSpared() {
	prefixes, _ := fsm.UnpackPrefixes(l.plan.Shared[protectedKey]) // see listOf
	protected := sendersOf("protected", prefixes, lengthsOf(prefixes, nil), false)
	l.Sets = append(l.Sets, protected.sets...)
	l.addChain(spared, each(restrict.MatchNeighbourDiscovery(), "accept"), protected.rules("accept", "return"))
}

// calls returns the rules that send packets to the chain of a block.
func calls(m *measure) []string {
	if len(m.Terms.Ports) == 0 {
		return []string{"jump " + m.Block}
	}
	return each(restrict.MatchPorts(m.Terms.Ports), "jump "+m.Block)
}

// addBlock adds two chains: one that tests the sender, and one for the packets that the block is about.
func (l *layout) addBlock(m *measure) {
	hit := m.Block + "_hit"
	named, loading := fewSenders(m.Terms.Prefixes), []string(nil)
	if list := l.lists[m.Terms.List]; list != nil {
		named, loading = list.senders, []string{"meta protocol != @" + list.loaded + " return"}
		for _, set := range list.sets {
			l.rules.Needs[set.Name] = append(l.rules.Needs[set.Name], m.Block)
		}
	}
	if m.Terms.Except { // fails open while the list is being loaded, or its senders would be dropped too
		l.addChain(m.Block, loading, named.rules("return", "goto "+hit), []string{"goto " + hit})
	} else {
		l.addChain(m.Block, named.rules("goto "+hit, "return"))
	}
	l.Sets = append(l.Sets, restrict.DropCounters(m.Block))
	drop := append(passing(&m.Terms), restrict.Drop(m.Block))
	if m.VM != "" {
		l.addChain(hit, drop)
		return
	}
	l.addChain(hit, l.forAllVMs(m, m.Block+"_drop"))
	l.addChain(m.Block+"_drop", drop)
}

// unblockable returns the senders that belong to no single machine, such as link-local ones, as far as a block may name them.
func unblockable(t *terms) (prefixes []netip.Prefix) {
	for _, g := range fsm.BuiltinProtected() {
		if t.List != "" || slices.ContainsFunc(t.Prefixes, g.Prefix.Overlaps) {
			prefixes = append(prefixes, g.Prefix)
		}
	}
	return prefixes
}

// passing returns the rules for the packets that a block lets pass. Those that the VM's other blocks may still drop return.
func passing(t *terms) []string {
	rules := []string{"jump " + spared}
	if !t.Except { // otherwise any neighbour could use a link-local address to reach the closed ports
		rules = append(rules, each(fewSenders(unblockable(t)).wide, "return")...)
	}
	switch {
	case t.NewOnly:
		rules = append(rules, each(restrict.MatchReplies(), "return")...)
	case len(t.Ports) > 0:
		rules = append(rules, each(restrict.MatchLaterFragments(), "return")...)
	}
	if slices.ContainsFunc(t.Ports, func(p fsm.PortRange) bool { return !fsm.HasPorts(p.Protocol) }) {
		rules = append(rules, restrict.AcceptTooBig()...)
	}
	return rules
}

// forAllVMs returns the rules that go to a chain with the packets to any VM that is not exempt from a block.
func (l *layout) forAllVMs(m *measure, chain string) []string {
	affected := l.plan.MatchesOf(l.plan.VMsOf(m)...)
	l.nics = append(l.nics, affected...)
	if l.plan.Booting { // the node's own interfaces can't be told from those of VMs yet
		vms := restrict.Set{Name: m.Block + "_vms", Matches: affected}
		l.Sets = append(l.Sets, vms.Declare()...)
		return vms.Rules(fsm.In, "goto "+chain)
	}
	exempt := restrict.Set{Name: m.Block + "_exempt", Matches: l.plan.MatchesOf(m.Exempt...)}
	l.Sets = append(l.Sets, exempt.Declare()...)
	return restrict.ForAnyVM(fsm.In, exempt.Rules(fsm.In, "return"), chain)
}

// addVMs adds the chains of VMs and the maps that lead there, and returns the rules that look up the receiver of a packet.
func (l *layout) addVMs(vms []string, ofVM map[string][]*measure) (entry []string) {
	added, chains := map[string]bool{}, map[restrict.Key]map[string]string{}
	for _, vm := range vms {
		name, rules := chainOfVM(ofVM[vm])
		guest := l.plan.Guests[vm]
		l.nics = append(l.nics, guest.Matches...)
		for _, c := range slices.Concat(guest.Matches, guest.AtBoot, ofVM[vm][0].Ahead) {
			if chains[c.Key] == nil {
				chains[c.Key] = map[string]string{}
			}
			if _, taken := chains[c.Key][c.Element]; !taken { // the VMs of this node come first
				chains[c.Key][c.Element] = name
			}
		}
		if !added[name] {
			added[name] = true
			l.addChain(name, rules)
		}
	}
	lookUp := func(keys ...restrict.Key) (rules []string) {
		for _, k := range keys {
			var elements []string
			for key, chain := range chains[k] {
				elements = append(elements, table.Jump(key, chain))
			}
			if len(elements) > 0 {
				l.Sets = append(l.Sets, table.Set{Name: "to_" + string(k), Type: k.Type(), Verdicts: true, Elements: table.ElementsOf(elements...)})
				rules = append(rules, k.Field(fsm.In)+" vmap @to_"+string(k))
			}
		}
		return rules
	}
	entry = lookUp(restrict.ByInterface, restrict.BySharedIPv4, restrict.BySharedIPv6)
	if rules := lookUp(restrict.ByMAC, restrict.ByIPv4, restrict.ByIPv6); len(rules) > 0 {
		// Packets that leave for the VM's node are not judged here: NAT may still give them another source.
		l.addChain(byAddress, rules)
		entry = append(entry, each([]string{`meta oifkind "tun"`, `meta oifkind "veth"`, "oifname " + restrict.Venet}, "goto "+byAddress)...)
	}
	return entry
}

// chainOfVM returns the chain for a VM with these measures. VMs with the same blocks share it. It names no interface, because the maps
// also lead there from the mirrored chains of macvtaps.
func chainOfVM(measures []*measure) (name string, rules []string) {
	if slices.ContainsFunc(measures, func(m *measure) bool { return !m.Terms.PassTags }) {
		rules = []string{"meta protocol vlan drop", "meta protocol 8021ad drop"} // the kernel has removed the first tag
	}
	var blocks []string
	for _, m := range measures {
		blocks, rules = append(blocks, m.Block), append(rules, calls(m)...)
	}
	return nameFor("vm", strings.Join(blocks, " ")), append(rules, "accept") // or the next map would find the VM again
}
