package antispoof

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/palisade/palisade/enforce/table"
)

const (
	// droppedSet has the same elements as tapSet, and counts what was dropped of each.
	droppedSet = "dropped"
	// priority comes before blocks (-500), so that no block mistakes a packet with a forged address for another VM's.
	priority = -510
)

// tables returns tables that drop every packet of a restricted interface unless a rule accepts it. Without a restricted interface there are
// no tables. arp says whether the kernel has that family, which sees the ARP of guests without a bridge.
func (r *restrictions) tables(arp bool) []table.Table {
	if len(r.sets) == 0 {
		return nil
	}
	families := []table.Family{table.Bridge, table.Inet}
	if arp {
		families = append(families, table.ARP)
	}
	var list []table.Table
	for _, f := range families {
		t := table.Table{Family: f, Chains: r.chains(f), Sets: []table.Set{
			{Name: macSet, Type: "ifname . ether_addr", Elements: r.sets[macSet]},
			{Name: droppedSet, Type: "ifname", Counter: true, Elements: r.sets[tapSet]},
		}}
		for _, p := range r.prefixes() {
			if p.v4 || f != table.ARP {
				address := map[bool]string{true: "ipv4_addr", false: "ipv6_addr"}[p.v4]
				t.Sets = append(t.Sets, table.Set{Name: p.String(), Type: "ifname . " + address, Elements: r.sets[p.String()]})
			}
		}
		t.Sets = append(t.Sets, table.Set{Name: tapSet, Type: "ifname", Elements: r.sets[tapSet]})
		if f == table.Inet {
			index := table.ElementsOf(fmt.Sprintf("%#08x . %#08x", r.index>>32, uint32(r.index)))
			t.Sets = append(t.Sets, table.Set{Name: indexSet, Type: "mark . mark", Elements: index})
		}
		list = append(list, t)
	}
	return list
}

func (r *restrictions) chains(f table.Family) (list []table.Chain) {
	put := func(name string, rules ...string) { list = append(list, table.Chain{Name: name, Rules: rules}) }
	// own adds a chain that accepts packets if the header field holds an address of the guest that sent them.
	own := func(name, field string, v4 bool) {
		var rules []string
		for _, p := range r.prefixes() {
			if p.v4 == v4 {
				rules = append(rules, fmt.Sprintf("iifname . %s%s @%s return", field, p.mask(), p))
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

	put("spoofed", "iifname @dropped drop", "drop")
	if f != table.Inet {
		own("own4_arp", "arp saddr ip", true)
		put("arp4",
			"@nh,0,48 != 0x000108000604 goto spoofed", // ARP for Ethernet and IPv4, with the lengths of their addresses
			"iifname . arp saddr ether != @macs goto spoofed",
			"arp saddr ip 0.0.0.0 return", // an ARP probe, which asks whether anybody has an address
			"goto own4_arp",
		)
	}
	if f != table.ARP {
		own("own4", "ip saddr", true)
		own("own6", "ip6 saddr", false)
		own("own6_target", "icmpv6 taddr", false)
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
	put("guest", guestRules(f)...)
	hook := "prerouting"
	if f == table.ARP {
		hook = "input"
	}
	return append(list, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: []string{"iifname @taps jump guest"}})
}

// guestRules returns the rules that distribute a guest's packets by protocol.
func guestRules(f table.Family) []string {
	switch f {
	case table.ARP:
		return []string{"goto arp4"}
	case table.Inet:
		return []string{"iifname . ether saddr != @macs goto spoofed", "meta nfproto ipv4 goto from4", "meta nfproto ipv6 goto from6"}
	default:
		// "ether type" is the type in the frame itself: for a frame with a VLAN tag it is that of the tag.
		return []string{
			"iifname . ether saddr != @macs goto spoofed",
			"ether type ip goto from4",
			"ether type ip6 goto from6",
			"ether type arp goto arp4",
			// RARP, with which QEMU announces a guest that has arrived, has only hardware addresses.
			"ether type 0x8035 iifname . @nh,64,48 @macs return",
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
