package quota

import (
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/internal/guestset"
	"github.com/palisade/palisade/fsm"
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

// After a VM has sent to an address, packets from there count for askedTime. A node remembers askedSize addresses of each family.
const (
	askedTime = 10 * time.Minute
	askedSize = 1 << 18
)

// plan is what the tables of a node are made of.
type plan struct {
	counted  []guestset.Member
	limits   []limit
	networks []fsm.Network
}

// limit is a block that slows public traffic, with its VMs on this node.
type limit struct {
	*fsm.Block
	members []guestset.Member
}

// ipOf has the nftables keywords of one address family, and its link-local prefix.
type ipOf struct{ name, address, local string }

func families() []ipOf {
	return []ipOf{{"ip", "ipv4_addr", "169.254.0.0/16"}, {"ip6", "ipv6_addr", "fe80::/10"}}
}

func (p *plan) set(c class) guestset.Set {
	return guestset.Set{Name: string(c), Counter: true, Members: p.counted}
}

func (p *plan) tables() []table.Table {
	all := guestset.Set{Name: "vms", Members: slices.Clone(p.counted)}
	for _, l := range p.limits {
		all.Members = append(all.Members, l.members...)
	}
	if len(all.Members) == 0 {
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
		hook := map[fsm.Direction]string{fsm.Out: "prerouting", fsm.In: "postrouting"}[d]
		t.Chains = append(t.Chains, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: all.Rules(d, "goto "+string(d))})
		t.Chains = append(t.Chains, p.publicChains(d)...)
		t.Chains = append(t.Chains, table.Chain{Name: string(d) + "_public", Rules: append(p.limitRules(&t, d), p.countRules(d)...)})
	}
	for _, c := range classes() {
		d := map[bool]fsm.Direction{true: fsm.Out, false: fsm.In}[c == sent || c == replies]
		t.Chains = append(t.Chains, table.Chain{Name: "count_" + string(c), Rules: p.set(c).Rules(d, "accept")})
	}
	for _, l := range p.limits {
		_, dropped := guestset.Drop(l.Block)
		t.Sets = append(append(t.Sets, l.set().Declare()...), dropped)
	}
	bridged, routed := t, t
	bridged.Family, routed.Family = table.Bridge, table.Inet
	return []table.Table{bridged, routed}
}

func (l *limit) set() guestset.Set { return guestset.Set{Name: l.ID, Members: l.members} }

// publicChains returns the chains that send public packets to the chain DIRECTION_public, and accept all others. They decide as
// fsm.View.Public does, but multicast and link-local packets are never public.
func (p *plan) publicChains(d fsm.Direction) []table.Chain {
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
func (p *plan) limitRules(t *table.Table, d fsm.Direction) []string {
	slowed, chain := guestset.Set{Name: "slowed_" + string(d)}, table.Chain{Name: "limits_" + string(d)}
	for _, l := range p.limits {
		if !slices.Contains(guestset.Directions(l.Block), d) {
			continue
		}
		slowed.Members = append(slowed.Members, l.members...)
		drop, _ := guestset.Drop(l.Block)
		for _, k := range l.set().Keys() {
			above, meter := guestset.Above(l.Block, k, d)
			t.Sets = append(t.Sets, meter)
			chain.Rules = append(chain.Rules, fmt.Sprintf("%s @%s %s %s", k.Field(d), l.set().NameFor(k), above, drop))
		}
	}
	if len(slowed.Members) == 0 {
		return nil
	}
	t.Sets, t.Chains = append(t.Sets, slowed.Declare()...), append(t.Chains, chain)
	return slowed.Rules(d, "jump "+chain.Name)
}

// countRules returns the rules that sort public packets into their classes.
func (p *plan) countRules(d fsm.Direction) (rules []string) {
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
