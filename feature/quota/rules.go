package quota

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/restrict"
)

// priority makes the counters run after everything that drops packets in the same hooks.
const priority = 350

// class is a kind of packets that has its own counters, because an attack consists of only some kinds.
type class string

const (
	sent     class = "sent"
	replies  class = "replies"   // what the VM's kernel answers to any packet: ICMP, resets, SYN/ACKs
	gotTCP   class = "got_tcp"   // to the VM
	gotOther class = "got_other" // to the VM, from addresses to which it has sent packets other than TCP or ICMP
)

func classes() []class { return []class{sent, replies, gotTCP, gotOther} }

func (c class) direction() fsm.Direction {
	if c == sent || c == replies {
		return fsm.Out
	}
	return fsm.In
}

// After a VM has sent to an address, packets from there count for askedTime. A node remembers askedSize addresses of each family.
const (
	askedTime = 10 * time.Minute
	askedSize = 1 << 18
)

// layout is what the tables of a node are made of.
type layout struct {
	counted  []restrict.Card
	limits   []limit
	networks []fsm.Network
}

// limit is a block that slows public traffic. The set has the block's id as its name, and the cards of its VMs on this node.
type limit struct {
	ruleTerms
	restrict.Set
}

func render(p *plan) restrict.Rules {
	l := layout{networks: p.Measures[0].Terms.Networks}
	if !p.Booting { // nobody is billed by an address that another VM could forge
		vms, _ := counted(p)
		l.counted = p.CardsOf(vms...)
	}
	limits := map[string]limit{}
	for _, m := range p.Measures {
		if cards := p.CardsOrMACs(m.VM); len(cards) > 0 {
			limits[m.Block] = limit{m.Terms, restrict.Set{Name: m.Block, Cards: append(limits[m.Block].Cards, cards...)}}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(limits)) {
		l.limits = append(l.limits, limits[id])
	}
	return restrict.Rules{Tables: l.tables()}
}

// ipOf has the nftables keywords of one address family, and its link-local prefix.
type ipOf struct{ name, address, local string }

func families() []ipOf {
	return []ipOf{{"ip", "ipv4_addr", "169.254.0.0/16"}, {"ip6", "ipv6_addr", "fe80::/10"}}
}

func (p *layout) set(c class) restrict.Set {
	return restrict.Set{Name: string(c), Counter: true, Cards: p.counted}
}

func (p *layout) tables() []table.Table {
	all := restrict.Set{Name: "vms", Cards: slices.Clone(p.counted)}
	for _, l := range p.limits {
		all.Cards = append(all.Cards, l.Cards...)
	}
	if len(all.Cards) == 0 {
		return nil
	}
	t := table.Table{}
	for _, c := range classes() {
		t.Sets = append(t.Sets, p.set(c).Declare()...)
	}
	for _, ip := range families() {
		t.Sets = append(t.Sets, table.Set{
			Name: "asked_" + ip.name, Type: "ifname . " + ip.address, Dynamic: true, Size: askedSize, Timeout: askedTime,
		})
	}
	t.Sets = append(t.Sets, all.Declare()...)
	for _, d := range []fsm.Direction{fsm.Out, fsm.In} {
		hook := restrict.Hook(d)
		t.Chains = append(t.Chains, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: all.Rules(d, "goto "+string(d))})
		t.Chains = append(t.Chains, p.publicChains(d)...)
		t.Chains = append(t.Chains, table.Chain{Name: string(d) + "_public", Rules: append(p.limitRules(&t, d), p.countRules(d)...)})
	}
	for _, c := range classes() {
		t.Chains = append(t.Chains, table.Chain{Name: "count_" + string(c), Rules: p.set(c).Rules(c.direction(), "accept")})
	}
	var unreadable []string
	for _, l := range p.limits {
		t.Sets = append(append(t.Sets, l.Declare()...), restrict.DropCounters(l.Name))
		if l.Direction != fsm.In {
			unreadable = append(unreadable, "iifname @"+l.NameFor(restrict.ByInterface)+" drop")
		}
	}
	t.Chains = append(t.Chains, table.Chain{Name: restrict.VLAN0, Rules: append(unreadable, "goto count_"+string(sent))})
	return restrict.Everywhere(t, all.Cards)
}

// publicChains returns the chains that send public packets to the chain DIRECTION_public, and accept all others. They decide as
// fsm.View.Public does, but multicast and link-local packets are never public.
func (p *layout) publicChains(d fsm.Direction) []table.Chain {
	own, remote, public := "saddr", "daddr", "goto "+string(d)+"_public"
	if d == fsm.In {
		own, remote = remote, own
	}
	chains := []table.Chain{{Name: string(d)}}
	for _, ip := range families() {
		name := string(d) + "_" + ip.name
		multicast := map[string]string{"ip": "224.0.0.0/3", "ip6": "ff00::/8"}[ip.name]
		first := []string{fmt.Sprintf("%s daddr %s accept", ip.name, multicast), fmt.Sprintf("%s %s %s accept", ip.name, remote, ip.local)}
		var second []string
		for _, n := range p.networks { // the longest first
			if n.Prefix.Addr().Is4() != (ip.name == "ip") {
				continue
			}
			ifOwn, ifRemote := public, public
			if !n.Shared {
				ifOwn, ifRemote = "goto "+name+"_private", "accept"
			}
			first = append(first, fmt.Sprintf("%s %s %s %s", ip.name, own, n.Prefix, ifOwn))
			second = append(second, fmt.Sprintf("%s %s %s %s", ip.name, remote, n.Prefix, ifRemote))
		}
		chains[0].Rules = append(chains[0].Rules, fmt.Sprintf("meta protocol %s goto %s", ip.name, name))
		chains = append(chains, table.Chain{Name: name, Rules: append(first, public)},
			table.Chain{Name: name + "_private", Rules: append(second, public)})
	}
	return chains
}

// limitRules returns the rules that drop public packets above the rates, and adds what they need to a table.
func (p *layout) limitRules(t *table.Table, d fsm.Direction) []string {
	slowed, chain := restrict.Set{Name: "slowed_" + string(d)}, table.Chain{Name: "limits_" + string(d)}
	for _, l := range p.limits {
		if !slices.Contains(restrict.Directions(l.Direction), d) {
			continue
		}
		slowed.Cards = append(slowed.Cards, l.Cards...)
		rules, meters := l.Limit(l.Name, l.Rate, d)
		t.Sets, chain.Rules = append(t.Sets, meters...), append(chain.Rules, rules...)
	}
	if len(slowed.Cards) == 0 {
		return nil
	}
	t.Sets, t.Chains = append(t.Sets, slowed.Declare()...), append(t.Chains, chain)
	return slowed.Rules(d, "jump "+chain.Name)
}

// countRules returns the rules that sort public packets into their classes.
func (p *layout) countRules(d fsm.Direction) (rules []string) {
	count := func(c class) string { return "goto count_" + string(c) }
	if d == fsm.In {
		rules = []string{"meta l4proto tcp " + count(gotTCP)}
		for _, ip := range families() {
			rules = append(rules, fmt.Sprintf("oifname . %[1]s saddr @asked_%[1]s %s", ip.name, count(gotOther)))
		}
		return rules
	}
	rules = []string{
		"tcp flags & (syn|rst) == 0 " + count(sent), "tcp flags & (syn|rst|ack) == syn " + count(sent), "meta l4proto tcp " + count(replies),
		"meta l4proto icmp " + count(replies), "meta l4proto icmpv6 " + count(replies),
	}
	for _, ip := range families() {
		rules = append(rules, fmt.Sprintf("update @asked_%[1]s { iifname . %[1]s daddr }", ip.name))
	}
	return append(rules, count(sent))
}
