package filters

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// priority makes these rules run after those of ordinary blocks, and before source NAT.
const priority = -490

// The chains and the sets that all filters share.
const (
	spared            = "spared"            // accepts what no filter may drop
	sparedByAllowOnly = "spared_allow_only" // also accepts what a filter that allows only some senders may not drop
	byAddress         = "by_address"        // finds the chain of a VM whose interface is not known
	nodesSet          = "nodes"             // see nodesKey
	thisNodeSet       = "this_node"
)

// nameFor returns a name for a set or a chain that stands for any text.
func nameFor(kind, text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s_%x", kind, sum[:8])
}

// renderer keeps the parts of its last plan that take long to make.
type renderer struct {
	round     uint64
	lists     map[string]*list
	filters   map[string]*filter // by block
	receivers map[receiverID]*receiver
	to        verdictMaps // to the chains of receivers
}

// layout is a table that is being rendered.
type layout struct {
	table.Table // what all families have, without the chains in called and used
	*renderer

	plan  *plan
	rules restrict.Rules
	nics  []restrict.NICMatch
	// These chains name no interface.
	called []table.Chain
	used   []usedChain

	ofVM, ofAccount map[string][]*filter
	ofAllVMs        []forAllVMs
	chainOf         map[string]string // of the guests that have filters of their own or of accounts
}

// forAllVMs is a filter for all VMs, with the sorted ids of the guests that it leaves out.
type forAllVMs struct {
	*filter
	exempt []string
}

func (r *renderer) render(p *plan) restrict.Rules {
	if r.round++; r.receivers == nil {
		r.receivers = map[receiverID]*receiver{}
	}
	l := &layout{
		renderer: r, plan: p, rules: restrict.Rules{Needs: map[string][]string{}, Open: map[string]string{}},
		called: make([]table.Chain, 0, len(p.Measures)+1), used: make([]usedChain, 0, 2*len(p.Measures)),
		ofVM: make(map[string][]*filter, len(p.Measures)), ofAccount: map[string][]*filter{}, chainOf: map[string]string{},
	}
	entry := l.addFilters()
	l.addSpared()
	l.addReceivers()
	maps.DeleteFunc(r.receivers, func(_ receiverID, c *receiver) bool { return c.round != r.round })
	l.rules.Tables = l.tables(entry)
	return l.rules
}

// tables returns the table of each family, given the rules for all VMs.
func (l *layout) tables(allVMs []string) []table.Table {
	nat := l.judgeBeforeNAT()
	bridged := l.complete(table.Bridge, slices.Concat(nat.onBridge, allVMs), nil)
	// Only while the node routes is it certain that a packet with its address is its own.
	routed := l.complete(table.Inet, slices.Concat(nat.whileRouting, allVMs), each(matchSenders(thisNodeSet), "udp sport 53 accept"))
	routed.Sets = slices.Concat(routed.Sets, nat.sets, l.addressSets(thisNodeSet, thisNodeKey))
	routed.Chains = append(routed.Chains, nat.chains...)
	onDevices := restrict.OnDevices(l.complete(table.Netdev, slices.Concat(nat.onBridge, allVMs), nil), l.nics)
	tables := append([]table.Table{bridged, routed}, onDevices...)
	for i := range tables {
		t := &tables[i]
		t.Chains = append(slices.Grow(t.Chains, len(l.called)+len(l.used)), l.called...)
		for _, c := range l.used {
			if c.everywhere || t.Family == table.Bridge {
				t.Chains = append(t.Chains, *c.Chain)
			}
		}
	}
	return tables
}

// complete returns the table of a family with its base chain, which begins with some rules, and with the maps that it looks into. answers
// accept the packets that only this family can tell to be answers.
func (l *layout) complete(family table.Family, entry, answers []string) table.Table {
	t := table.Table{Family: family, Chains: slices.Clone(l.Chains)}
	addresses := map[table.Family][]restrict.Key{table.Bridge: {restrict.ByMAC}, table.Inet: {restrict.ByIPv4, restrict.ByIPv6}}[family]
	ofInterfaces, toInterface := l.to.declare("to_", restrict.ByInterface, restrict.BySharedIPv4, restrict.BySharedIPv6)
	ofAddresses, toAddress := l.to.declare("to_", addresses...)
	t.Sets, entry = slices.Concat(l.Sets, ofInterfaces, ofAddresses), append(entry, toInterface...)
	if len(toAddress) > 0 {
		// Packets that leave for the VM's node are not judged here: NAT may still give them another source.
		t.Chains = append(t.Chains, table.Chain{Name: byAddress, Rules: toAddress})
		entry = append(entry, each([]string{`meta oifkind "tun"`, `meta oifkind "veth"`, "oifname " + restrict.Venet}, "goto "+byAddress)...)
	}
	answers = slices.Concat(each(restrict.MatchLaterFragments(), "accept"), answers, []string{ntpAnswer + " accept", "goto " + spared})
	t.Chains = append(t.Chains, table.Chain{Name: sparedByAllowOnly, Rules: answers},
		table.Chain{Name: restrict.Hook(fsm.In), Hook: restrict.Hook(fsm.In), Priority: priority, Rules: entry})
	return t
}

// ntpAnswer matches what a time server sends to a client that asks from its own port of NTP. Servers ignore packets in this mode.
const ntpAnswer = "udp sport 123 udp dport 123 @th,64,8 & 0x7 == 0x4"

func (l *layout) addChain(name string, rules ...[]string) {
	l.Chains = append(l.Chains, table.Chain{Name: name, Rules: slices.Concat(rules...)})
}

func (l *layout) addSpared() {
	prefixes, _ := fsm.UnpackPrefixes(l.plan.Shared[protectedKey]) // see listOf
	protected := sendersOf("protected", prefixes, lengthsOf(prefixes, nil), false)
	l.Sets = slices.Concat(l.Sets, protected.sets, l.addressSets(nodesSet, nodesKey))
	dhcp := []string{"udp sport 67 udp dport 68", "udp sport 547 udp dport 546"}
	l.called = append(l.called, table.Chain{Name: spared, Rules: slices.Concat(
		each(restrict.MatchNeighbourDiscovery(), "accept"), each(dhcp, "accept"), protected.rules("accept", "return"))})
}

// addressSets returns the sets for matchSenders, with the addresses in the shared data of a key.
func (l *layout) addressSets(name, key string) []table.Set {
	prefixes, _ := fsm.UnpackPrefixes(l.plan.Shared[key]) // see listOf
	var v4, v6 []string
	for p := range prefixes.All() {
		if p.Addr().Is4() {
			v4 = append(v4, p.Addr().String())
		} else {
			v6 = append(v6, p.Addr().String())
		}
	}
	return []table.Set{
		{Name: name + "4", Type: "ipv4_addr", Elements: table.ElementsOf(v4...)},
		{Name: name + "6", Type: "ipv6_addr", Elements: table.ElementsOf(v6...)},
	}
}

func matchSenders(set string) []string {
	return []string{"ip saddr @" + set + "4", "ip6 saddr @" + set + "6"}
}

// addFilters adds the chains and the lists of all filters, and returns the rules that call those for all VMs.
func (l *layout) addFilters() (entry []string) {
	earlier, needing := *l.renderer, map[*list][]string{}
	l.lists, l.filters = map[string]*list{}, make(map[string]*filter, len(l.plan.Measures))
	for i := range l.plan.Measures {
		m := &l.plan.Measures[i]
		f := l.filters[m.Block] // a record of 0.11 has a measure for each VM of an account
		if f == nil {
			list := l.list(m.Terms.List, earlier.lists)
			f = earlier.filters[m.Block].next(m, list, l.plan.Loading)
			l.filters[m.Block], l.called, l.Sets = f, append(l.called, f.hits...), append(l.Sets, f.sets...)
			if list != nil {
				needing[list] = append(needing[list], m.Block)
			}
		}
		switch {
		case m.VM != "":
			l.ofVM[m.VM] = append(l.ofVM[m.VM], f)
		case m.Account != "":
			l.ofAccount[m.Account] = append(l.ofAccount[m.Account], f)
		default:
			l.ofAllVMs, entry = append(l.ofAllVMs, forAllVMs{f, m.Exempt}), append(entry, l.addForAllVMs(m, f)...)
		}
	}
	l.keepFormerLists()
	for _, list := range l.lists {
		for _, set := range list.sets {
			l.rules.Needs[set.Name] = needing[list]
		}
	}
	if len(entry) > 0 && !l.plan.Booting {
		l.Sets = append(l.Sets, l.plan.InterfaceSets(&l.rules)...)
	}
	return entry
}

// keepFormerLists adds the lists that edited filters had before, and asks for the round that removes them.
func (l *layout) keepFormerLists() {
	for block, f := range l.filters {
		for former := f.former; former != nil; former = former.former {
			for _, set := range former.senders().sets {
				if !slices.ContainsFunc(l.Sets, func(s table.Set) bool { return s.Name == set.Name }) {
					l.Sets = append(l.Sets, set)
				}
			}
			l.rules.Open[block], l.rules.Delayed = "its list is still being loaded", true
			l.rules.ExpireAt(l.plan.Now)
		}
	}
}

// list adds the sets of a list unless the table has them. It returns nil for the name "".
func (l *layout) list(name string, earlier map[string]*list) *list {
	if name != "" && l.lists[name] == nil {
		l.lists[name] = listOf(name, l.plan.Shared, earlier[name])
		l.Sets = append(l.Sets, l.lists[name].sets...)
	}
	return l.lists[name]
}

// addForAllVMs adds the chains that apply a filter to any VM that is not exempt, and returns the rules that call them. The sender is tested
// before the receiver, because most are not listed.
func (l *layout) addForAllVMs(m *measure, f *filter) []string {
	l.call(&f.test, &f.use, true) // for the packets that the node routes
	anyVM, toVM := m.Block+"_all", m.Block+"_to_vm"
	l.addChain(anyVM, f.keepingOut(toVM))
	affected := l.plan.MatchesOf(l.plan.VMsOf(m)...)
	l.nics = append(l.nics, affected...)
	if l.plan.Booting { // the node's own interfaces can't be told from those of VMs yet
		vms := restrict.Set{Name: m.Block + "_vms", Matches: affected}
		l.Sets = append(l.Sets, vms.Declare()...)
		l.addChain(toVM, vms.Rules(fsm.In, "goto "+f.hit))
	} else {
		exempt := restrict.Set{Name: m.Block + "_exempt", Matches: l.plan.MatchesOf(m.Exempt...)}
		l.Sets = append(l.Sets, exempt.Declare()...)
		l.addChain(toVM, restrict.ForAnyVM(fsm.In, exempt.Rules(fsm.In, "return"), f.hit))
	}
	return onPorts(f.terms, "jump "+anyVM)
}
