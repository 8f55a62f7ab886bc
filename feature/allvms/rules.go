package allvms

import (
	"fmt"
	"net/netip"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/internal/guestset"
	"github.com/palisade/palisade/fsm"
)

// priority makes these rules run after those of other blocks.
const priority = -490

// plan is what the tables of a node are made of.
type plan struct {
	blocks []block
	taps   []string // interfaces of VMs
	shared []string // interfaces of several VMs
	others []string // taps and veths that belong to no VM; one that is in none of these lists is treated as a new VM's
}

// block is a block on all VMs with its exceptions on this node.
type block struct {
	*fsm.Block
	exempt  []guestset.Member
	remotes []netip.Prefix
}

func (p *plan) tables() []table.Table {
	if len(p.blocks) == 0 {
		return nil
	}
	t := table.Table{Sets: []table.Set{
		{Name: "taps", Type: "ifname", Elements: table.ElementsOf(p.taps...)},
		{Name: "shared", Type: "ifname", Elements: table.ElementsOf(p.shared...)},
		{Name: "others", Type: "ifname", Elements: table.ElementsOf(p.others...)},
	}}
	entries := map[fsm.Direction][]string{}
	for _, b := range p.blocks {
		exempt := guestset.Set{Name: b.ID + "_exempt", Members: b.exempt}
		_, counters := guestset.Drop(b.Block)
		t.Sets = append(append(t.Sets, exempt.Declare()...), counters)
		for _, d := range guestset.Directions(b.Block) {
			name := fmt.Sprintf("%s_%s", b.ID, d)
			for _, match := range matches(b.Block) {
				entries[d] = append(entries[d], match+" jump "+name)
			}
			drops, meters := b.drops(d)
			t.Sets = append(t.Sets, meters...)
			t.Chains = append(t.Chains, table.Chain{Name: name, Rules: b.selection(d, exempt, name+"_drop")},
				table.Chain{Name: name + "_drop", Rules: drops})
		}
	}
	for _, d := range []fsm.Direction{fsm.Out, fsm.In} {
		if hook := map[fsm.Direction]string{fsm.Out: "prerouting", fsm.In: "postrouting"}[d]; len(entries[d]) > 0 {
			t.Chains = append(t.Chains, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: entries[d]})
		}
	}
	bridged, routed := t, t
	bridged.Family, routed.Family = table.Bridge, table.Inet
	return []table.Table{bridged, routed}
}

// matches returns the match expressions for the packets of a block. Other packets are tested only against these.
func matches(b *fsm.Block) (tests []string) {
	if b.Kind == fsm.Limit {
		return []string{"meta l4proto != icmpv6", "meta l4proto icmpv6 @nh,56,8 != 255"} // neither ARP nor neighbour discovery
	}
	for _, p := range b.Ports {
		test := fmt.Sprintf("meta l4proto %d", p.Protocol)
		switch {
		case p.First != p.Last:
			test += fmt.Sprintf(" th dport %d-%d", p.First, p.Last)
		case p.First != 0:
			test += fmt.Sprintf(" th dport %d", p.First)
		}
		tests = append(tests, test)
	}
	return tests
}

// selection returns the rules that send a packet to the chain next if it belongs to a VM that has no exception.
func (b *block) selection(d fsm.Direction, exempt guestset.Set, next string) []string {
	name, kind, remote := "iifname", "meta iifkind", "daddr"
	if d == fsm.In {
		name, kind, remote = "oifname", "meta oifkind", "saddr"
	}
	rules := append([]string{name + " @others return"}, exempt.Rules(d, "return")...)
	for _, p := range b.remotes {
		rules = append(rules, fmt.Sprintf("%s %s %s return", map[bool]string{true: "ip", false: "ip6"}[p.Addr().Is4()], remote, p))
	}
	for _, ofVM := range []string{name + " @taps", name + " @shared", kind + ` "tun"`, kind + ` "veth"`} {
		rules = append(rules, ofVM+" goto "+next)
	}
	return rules
}

// drops returns the rules for packets that the block applies to, and the sets that they need.
func (b *block) drops(d fsm.Direction) (rules []string, meters []table.Set) {
	drop, _ := guestset.Drop(b.Block)
	if b.Kind != fsm.Limit {
		return []string{drop}, nil
	}
	for _, k := range guestset.Keys() {
		on := guestset.ByInterface.Field(d) + " @shared"
		if k == guestset.ByInterface {
			on = k.Field(d) + " != @shared"
		}
		above, meter := guestset.Above(b.Block, k, d)
		rules, meters = append(rules, on+" "+above+" "+drop), append(meters, meter)
	}
	return rules, meters
}
