package antispoof

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/restrict"
)

const (
	tapSet = "taps"
	macSet = "macs"
	// indexSet has the log index of the tables, as two marks. After a downgrade, it keeps the earlier release from applying an older state.
	indexSet = "enforced"
	// droppedSet has the same elements as tapSet, and counts what was dropped of each.
	droppedSet = "dropped"
	// priority comes before blocks (-500), so that no block mistakes a packet with a forged address for another VM's.
	priority = -510
)

// allowed has the elements of the sets. Each begins with the key of a card.
type allowed struct {
	key       restrict.Key
	cards     table.Elements
	macs      table.Elements
	addresses map[prefixSet]table.Elements
}

// prefixSet is a set of prefixes of one length, such as a4_24.
type prefixSet struct {
	v4   bool
	bits int
}

func (p prefixSet) String() string {
	if p.v4 {
		return fmt.Sprintf("a4_%d", p.bits)
	}
	return fmt.Sprintf("a6_%d", p.bits)
}

// render returns tables that drop every packet of a restricted card unless a rule accepts it.
func render(p *plan) restrict.Rules {
	var cards []restrict.Card
	var keys, macs []string
	addresses := map[prefixSet][]string{}
	for _, m := range p.Measures {
		b := bind(p, &m)
		for _, c := range b.cards {
			cards, keys = append(cards, c), append(keys, c.Element)
			for _, mac := range b.macs {
				macs = append(macs, c.Element+" . "+mac.String())
			}
			for _, prefix := range b.prefixes {
				set := prefixSet{prefix.Addr().Is4(), prefix.Bits()}
				addresses[set] = append(addresses[set], c.Element+" . "+prefix.Addr().String())
			}
		}
	}
	if len(cards) == 0 {
		return restrict.Rules{}
	}
	a := allowed{keyOf(p), table.ElementsOf(keys...), table.ElementsOf(macs...), map[prefixSet]table.Elements{}}
	for set, elements := range addresses {
		a.addresses[set] = table.ElementsOf(elements...)
	}
	bridged, routed := a.table(table.Bridge), a.table(table.Inet)
	index := table.ElementsOf(fmt.Sprintf("%#08x . %#08x", p.Index>>32, uint32(p.Index)))
	routed.Sets = append(routed.Sets, table.Set{Name: indexSet, Type: "mark . mark", Elements: index})
	tables := append(restrict.OnDevices(a.table(table.Netdev), cards), bridged, routed)
	if !p.Booting { // this family sees the ARP of guests without a bridge
		tables = append(tables, a.table(table.ARP))
	}
	return restrict.Rules{Tables: tables}
}

func (a *allowed) table(f table.Family) table.Table {
	card := a.key.Type()
	t := table.Table{Family: f, Chains: a.chains(f), Sets: []table.Set{
		{Name: macSet, Type: card + " . ether_addr", Elements: a.macs},
		{Name: droppedSet, Type: card, Counter: true, Elements: a.cards},
		{Name: tapSet, Type: card, Elements: a.cards},
	}}
	if f == table.Bridge || f == table.Netdev {
		t.Sets = append(t.Sets, table.Set{Name: macSet + "_raw", Type: card + " . ether_addr", Elements: a.macs, Raw: true})
	}
	for _, p := range a.prefixes() {
		if p.v4 {
			t.Sets = append(t.Sets, table.Set{Name: p.String(), Type: card + " . ipv4_addr", Elements: a.addresses[p]})
		} else if f != table.ARP {
			t.Sets = append(t.Sets, table.Set{Name: p.String(), Type: card + " . ipv6_addr", Elements: a.addresses[p]},
				table.Set{Name: p.String() + "_raw", Type: card + " . ipv6_addr", Elements: a.addresses[p], Raw: true})
		}
	}
	return t
}

// targetRules returns rules that accept a neighbour discovery message only if its target address belongs to the sending VM. They read the
// address as raw payload, because nft 1.0.6 has no name for it.
func (a *allowed) targetRules() (rules []string) {
	for _, p := range a.prefixes() {
		if !p.v4 {
			mask := ""
			if p.bits < 128 {
				mask = " & 0x" + net.CIDRMask(p.bits, 128).String()
			}
			rules = append(rules, fmt.Sprintf("%s . @th,64,128%s @%s_raw return", a.key.Field(fsm.Out), mask, p))
		}
	}
	return append(rules, "goto spoofed")
}

// prefixes returns the sets of prefixes, in the order of the rules: the longest prefixes first.
func (a *allowed) prefixes() []prefixSet {
	return slices.SortedFunc(maps.Keys(a.addresses), func(a, b prefixSet) int {
		return cmp.Or(cmp.Compare(b.bits, a.bits), cmp.Compare(a.String(), b.String()))
	})
}

func (a *allowed) chains(f table.Family) (list []table.Chain) {
	sender := a.key.Field(fsm.Out)
	put := func(name string, rules ...string) { list = append(list, table.Chain{Name: name, Rules: rules}) }
	// own adds a chain that accepts packets if the header field holds an address of the guest that sent them.
	own := func(name, field string, v4 bool) {
		var rules []string
		for _, p := range a.prefixes() {
			if p.v4 == v4 {
				rules = append(rules, fmt.Sprintf("%s . %s%s @%s return", sender, field, p.mask(), p))
			}
		}
		put(name, append(rules, "goto spoofed")...)
	}
	// unless adds a chain that drops packets that match. It also drops packets with less than 4 bytes of a transport header, because they are
	// too short to tell.
	unless := func(name string, matches ...string) {
		var rules []string
		for _, m := range matches {
			rules = append(rules, m+" goto spoofed")
		}
		put(name, append(rules, "@th,16,16 >= 0 return", "goto spoofed")...)
	}

	put("spoofed", sender+" @dropped drop", "drop")
	if f != table.Inet {
		own("own4_arp", "arp saddr ip", true)
		put("arp4",
			"@nh,0,48 != 0x000108000604 goto spoofed", // ARP for Ethernet and IPv4, with the lengths of their addresses
			sender+" . arp saddr ether != @macs goto spoofed",
			"arp saddr ip 0.0.0.0 return", // an ARP probe, which asks whether anybody has an address
			"goto own4_arp",
		)
	}
	if f != table.ARP {
		own("own4", "ip saddr", true)
		own("own6", "ip6 saddr", false)
		put("own6_target", a.targetRules()...)
		unless("udp4", "udp dport 68") // DHCP answers
		put("from4",
			"ip frag-off & 0x1fff != 0 goto own4", // a later fragment
			"meta l4proto udp jump udp4",
			"ip saddr 0.0.0.0 udp sport 68 udp dport 67 return",
			"goto own4",
		)
		put("nobody6", // from the unspecified address
			"icmpv6 type nd-neighbor-solicit goto own6_target", // duplicate address detection
			"icmpv6 type nd-router-solicit return",
			"icmpv6 type mld-listener-report return",
			"icmpv6 type mld2-listener-report return",
			"goto spoofed",
		)
		unless("udp6", "udp dport 546") // DHCPv6 answers
		unless("told6", "icmpv6 type nd-router-advert", "icmpv6 type nd-redirect")
		put("read6",
			"frag frag-off != 0 goto own6", // a later fragment, which is useless without the first
			"meta l4proto udp jump udp6",
			"meta l4proto icmpv6 jump told6",
			"icmpv6 type nd-neighbor-advert jump own6_target",
			"ip6 saddr :: goto nobody6",
			"goto own6",
		)
		put("from6", "meta l4proto >= 0 goto read6", "goto spoofed") // headers that the kernel can't read could hide anything
	}
	put("guest", guestRules(f, sender)...)
	hook := "prerouting"
	if f == table.ARP {
		hook = "input"
	}
	return append(list, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: []string{sender + " @taps jump guest"}})
}

// guestRules returns the rules that distribute a guest's packets by protocol.
func guestRules(f table.Family, sender string) []string {
	forgedMAC := sender + " . ether saddr != @macs goto spoofed"
	if f == table.Netdev { // where nft has no name for the field
		forgedMAC = sender + " . @ll,48,48 != @macs_raw goto spoofed"
	}
	switch f {
	case table.ARP:
		return []string{"goto arp4"}
	case table.Inet:
		return []string{forgedMAC, "meta nfproto ipv4 goto from4", "meta nfproto ipv6 goto from6"}
	default:
		// "ether type" is the type in the frame itself: for a frame with a VLAN tag it is that of the tag.
		return []string{
			forgedMAC,
			"ether type ip goto from4",
			"ether type ip6 goto from6",
			"ether type arp goto arp4",
			// RARP, with which QEMU announces a guest that has arrived, has only hardware addresses.
			"ether type 0x8035 " + sender + " . @nh,64,48 @macs_raw return",
			"goto spoofed",
		}
	}
}

// mask returns how a rule shortens an address to the length of the set's prefixes.
func (p prefixSet) mask() string {
	size := map[bool]int{true: 32, false: 128}[p.v4]
	if p.bits == size {
		return ""
	}
	mask, _ := netip.AddrFromSlice(net.CIDRMask(p.bits, size))
	return " & " + mask.String()
}
