package metering

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
)

// priority makes the counters run after everything that drops packets in the same hooks.
const priority = 350

// After a VM has sent to an address, packets from there count for askedTime. A node remembers askedSize addresses of each family.
const (
	askedTime = 10 * time.Minute
	askedSize = 1 << 18
)

// allNICs names the set of the NICs that are counted or limited.
const allNICs = "vms"

// layout is what the tables of a node are made of.
type layout struct {
	counted       []restrict.NICMatch
	macs          map[string]fsm.MAC // see switchedNICs
	limits        []limit
	networks      []fsm.Network
	counters, all []table.Set // see declareNICs
	// skipRouting is true if no routed packet can be counted or limited. With br_netfilter, hooks for them would also cost bridged frames.
	skipRouting bool
}

// limit is a block that slows public traffic or closes ports for it. The set has the block's id as its name, and the NICs of
// its VMs on this node; but see aheadName.
type limit struct {
	ruleTerms
	restrict.Set
}

func render(p *plan) restrict.Rules {
	l := layout{networks: p.Measures[0].Terms.Networks}
	if !p.Booting { // nobody is billed by an address that another VM could forge
		vms, _ := counted(p)
		l.counted, l.macs = p.MatchesOf(vms...), switchedNICs(p, vms)
	}
	limits := map[string]limit{}
	for _, m := range p.Measures {
		name, nics := m.Block, p.MatchesOrMACs(m.VM)
		if len(nics) == 0 {
			name, nics = aheadName(&m), m.Ahead
		}
		if len(nics) > 0 {
			limits[name] = limit{m.Terms, restrict.Set{Name: name, Matches: append(limits[name].Matches, nics...)}}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(limits)) {
		l.limits = append(l.limits, limits[id])
	}
	l.skipRouting = len(l.limits) == 0 && allOnBridges(l.counted, p.Links)
	return restrict.Rules{Tables: l.tables()}
}

// aheadName names the set for the VMs on other nodes whose blocks have the same effect. Each NIC has its own meter anyway, and so a
// thousand exceeded quotas need no more rules than one.
func aheadName(m *measure) string {
	return fmt.Sprintf("ahead_%x", sha256.Sum256([]byte(m.Effect)))[:22]
}

// allOnBridges reports whether each NIC is a port of a Linux bridge now, whatever its hypervisor says.
func allOnBridges(nics []restrict.NICMatch, links []restrict.Link) bool {
	ports := map[string]bool{}
	for _, l := range links {
		ports[l.Name] = l.MasterKind == "bridge"
	}
	return !slices.ContainsFunc(nics, func(c restrict.NICMatch) bool { return !ports[c.Interface()] })
}

// ipOf has the nftables keywords of one address family.
type ipOf struct{ name, address, nfproto, protocolField string }

func families() []ipOf {
	return []ipOf{{"ip", "ipv4_addr", "ipv4", "@nh,72,8"}, {"ip6", "ipv6_addr", "ipv6", "@nh,48,8"}}
}

// match returns the test for the address family that nft would add before a field of its header.
func (ip ipOf) match(family table.Family) string {
	if family == table.Inet {
		return "meta nfproto " + ip.nfproto
	}
	return "meta protocol " + ip.name
}

func (ip ipOf) rememberAsked() string {
	return fmt.Sprintf("update @asked_%[1]s { iifname . %[1]s daddr }", ip.name)
}

func (ip ipOf) wasAsked() string { return fmt.Sprintf("oifname . %[1]s saddr @asked_%[1]s", ip.name) }

const establishedTCP = "tcp flags & (syn|rst) == 0"

func (p *layout) set(c ledger.Class) restrict.Set {
	return restrict.Set{Name: string(c), Counter: true, Matches: p.counted}
}

func (p *layout) tables() []table.Table {
	all := restrict.Set{Name: allNICs, Matches: slices.Clone(p.counted)}
	for _, l := range p.limits {
		all.Matches = append(all.Matches, l.Matches...)
	}
	if len(all.Matches) == 0 {
		return nil
	}
	p.declareNICs(all)
	routed := p.table(table.Inet, all)
	if p.skipRouting { // the sets stay, with what they have counted
		routed.Chains = slices.DeleteFunc(routed.Chains, func(c table.Chain) bool { return c.Hook != "" })
	}
	tables := []table.Table{p.table(table.Bridge, all), routed}
	return append(tables, restrict.OnDevices(p.table(table.Netdev, all), all.Matches)...)
}

// declareNICs makes the sets of NICs once, so that all classes and families share their elements.
func (p *layout) declareNICs(all restrict.Set) {
	p.all = all.Declare()
	counted := p.set("")
	keys, sets := counted.Keys(), counted.Declare()
	for _, c := range ledger.Classes() {
		for i, set := range sets {
			set.Name = p.set(c).NameFor(keys[i])
			p.counters = append(p.counters, set)
		}
	}
}

// table returns the table of a family. all has the NICs that are counted or limited.
func (p *layout) table(family table.Family, all restrict.Set) table.Table {
	t := table.Table{Family: family, Sets: slices.Clone(p.counters)}
	for _, ip := range families() {
		t.Sets = append(t.Sets, table.Set{
			Name: "asked_" + ip.name, Type: "ifname . " + ip.address, Dynamic: true, Size: askedSize, Timeout: askedTime,
		})
	}
	t.Sets = append(t.Sets, p.all...)
	for _, d := range []fsm.Direction{fsm.Out, fsm.In} {
		hook, first := restrict.Hook(d), append(p.fastPath(family, d, all.Matches), all.Rules(d, restrict.GotoPublic(d))...)
		t.Chains = append(t.Chains, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: first})
		counting := p.countRules(d)
		if family != table.Inet {
			counting = p.skipFlooded(&t, d, counting)
		}
		rules := append(p.limitRules(&t, d), counting...)
		t.Chains = append(t.Chains, restrict.PublicChains(p.networks, d, rules)...)
	}
	for _, c := range ledger.Classes() {
		t.Chains = append(t.Chains, table.Chain{Name: "count_" + string(c), Rules: p.set(c).Rules(c.Direction(), "accept")})
	}
	var unreadable []string
	for _, l := range p.limits {
		t.Sets = append(append(t.Sets, l.Declare()...), restrict.DropCounters(l.Name))
		if l.Direction != fsm.In {
			unreadable = append(unreadable, "iifname @"+l.NameFor(restrict.ByInterface)+" drop")
		}
	}
	if family != table.Inet {
		unreadable = append(unreadable, countAllFrames)
	}
	t.Chains = append(t.Chains, table.Chain{Name: restrict.VLAN0, Rules: append(unreadable, "goto count_"+string(ledger.Sent))})
	return t
}

// limited returns the NICs that have a limit in a direction.
func (p *layout) limited(d fsm.Direction) restrict.Set {
	set := restrict.Set{Name: "slowed_" + string(d)}
	for _, l := range p.limits {
		if slices.Contains(restrict.Directions(l.Direction), d) {
			set.Matches = append(set.Matches, l.Matches...)
		}
	}
	return set
}

// limitRules returns the rules that drop public packets to closed ports or above the rates, and adds what they need to a table.
func (p *layout) limitRules(t *table.Table, d fsm.Direction) []string {
	slowed, chain := p.limited(d), table.Chain{Name: "limits_" + string(d)}
	var spared, closed []string // these rules come first, so that packets to closed ports use up no rate
	for _, l := range p.limits {
		if !slices.Contains(restrict.Directions(l.Direction), d) {
			continue
		}
		control, bounds := l.SpareControl(l.Ports, d)
		t.Sets, spared = append(t.Sets, bounds...), append(spared, control...)
		if len(l.Ports) > 0 {
			for _, match := range restrict.MatchPorts(l.Ports) {
				closed = append(closed, l.Rules(d, match+" "+restrict.Drop(l.Name))...)
			}
			continue
		}
		rules, meters := l.Limit(l.Name, l.Rate, d)
		t.Sets, chain.Rules = append(t.Sets, meters...), append(chain.Rules, rules...)
	}
	if len(slowed.Matches) == 0 {
		return nil
	}
	chain.Rules = slices.Concat(spared, closed, chain.Rules)
	t.Sets, t.Chains = append(t.Sets, slowed.Declare()...), append(t.Chains, chain)
	return slowed.Rules(d, "jump "+chain.Name)
}

// countRules returns the rules that sort public packets into their classes.
func (p *layout) countRules(d fsm.Direction) (rules []string) {
	count := func(c ledger.Class) string { return "goto count_" + string(c) }
	if d == fsm.In {
		rules = []string{"meta l4proto tcp " + count(ledger.GotTCP)}
		for _, ip := range families() {
			rules = append(rules, ip.wasAsked()+" "+count(ledger.GotOther))
		}
		return append(rules, count(ledger.Unrequested))
	}
	rules = []string{
		establishedTCP + " " + count(ledger.Sent), "tcp flags & (syn|rst|ack) == syn " + count(ledger.Sent),
		"meta l4proto tcp " + count(ledger.Replies),
		"meta l4proto icmp " + count(ledger.Replies), "meta l4proto icmpv6 " + count(ledger.Replies),
	}
	for _, ip := range families() {
		rules = append(rules, ip.rememberAsked())
	}
	return append(rules, count(ledger.Sent))
}
