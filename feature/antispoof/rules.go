package antispoof

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

const (
	tapSet = "taps"
	macSet = "macs"
	// indexSet has the log index of the tables, as two marks.
	indexSet = "enforced"
	// droppedSet has the same elements as tapSet, and counts what was dropped of each.
	droppedSet = "dropped"
	// reportedSet has the elements of tapSet that are in report mode, and counts what would have been dropped of each.
	reportedSet = "reported"
	// privateSet has the elements of tapSet for which privateSources pass.
	privateSet = "private"
	// rawSourceMAC is "ether saddr" for the family netdev, where nft has no name for the field.
	rawSourceMAC = "@ll,48,48"
	// priority comes before blocks (-500), so that no block mistakes a packet with a forged address for another VM's.
	priority = -510
)

// allowed has the elements of the sets. Each begins with the key of a NIC.
type allowed struct {
	key       restrict.Key
	nics      table.Elements
	reported  table.Elements
	macs      table.Elements
	addresses map[prefixSet]table.Elements

	private     *privateSources // nil if they pass for no NIC
	privateNICs table.Elements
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

// render returns tables that drop every packet of a restricted NIC unless a rule accepts it.
func render(p *plan) restrict.Rules {
	var nics []restrict.NICMatch
	var keys, reported, macs, privateNICs []string
	var private *privateSources
	addresses := map[prefixSet][]string{}
	for _, b := range bindings(p) {
		for _, c := range b.nics {
			nics, keys = append(nics, c), append(keys, c.Element)
			if b.reportOnly {
				reported = append(reported, c.Element)
			}
			if b.private != nil {
				private, privateNICs = b.private, append(privateNICs, c.Element)
			}
			for _, mac := range b.macs {
				macs = append(macs, c.Element+" . "+mac.String())
			}
			for _, prefix := range b.prefixes {
				set := prefixSet{prefix.Addr().Is4(), prefix.Bits()}
				addresses[set] = append(addresses[set], c.Element+" . "+prefix.Addr().String())
			}
		}
	}
	if len(nics) == 0 {
		return restrict.Rules{}
	}
	a := allowed{
		key: keyOf(p), nics: table.ElementsOf(keys...), reported: table.ElementsOf(reported...), macs: table.ElementsOf(macs...),
		addresses: map[prefixSet]table.Elements{}, private: private, privateNICs: table.ElementsOf(privateNICs...),
	}
	for set, elements := range addresses {
		a.addresses[set] = table.ElementsOf(elements...)
	}
	bridged, routed := a.table(table.Bridge), a.table(table.Inet)
	index := table.ElementsOf(fmt.Sprintf("%#08x . %#08x", p.Index>>32, uint32(p.Index)))
	routed.Sets = append(routed.Sets, table.Set{Name: indexSet, Type: "mark . mark", Elements: index})
	tables := append(restrict.OnDevices(a.table(table.Netdev), nics), bridged, routed)
	if !p.Booting { // this family sees the ARP of guests without a bridge
		tables = append(tables, a.table(table.ARP))
	}
	return restrict.Rules{Tables: tables}
}

func (a *allowed) table(f table.Family) table.Table {
	nic := a.key.Type()
	t := table.Table{Family: f, Chains: a.chains(f), Sets: []table.Set{
		{Name: macSet, Type: nic + " . ether_addr", Elements: a.macs},
		{Name: droppedSet, Type: nic, Counter: true, Elements: a.nics},
		{Name: reportedSet, Type: nic, Counter: true, Elements: a.reported},
		{Name: tapSet, Type: nic, Elements: a.nics},
	}}
	if a.private != nil {
		t.Sets = append(t.Sets, table.Set{Name: privateSet, Type: nic, Elements: a.privateNICs})
	}
	if f == table.Bridge || f == table.Netdev {
		t.Sets = append(t.Sets, table.Set{Name: macSet + "_raw", Type: nic + " . ether_addr", Elements: a.macs, Raw: true})
	}
	for _, p := range a.prefixes() {
		if p.v4 {
			t.Sets = append(t.Sets, table.Set{Name: p.String(), Type: nic + " . ipv4_addr", Elements: a.addresses[p]})
		} else if f != table.ARP {
			t.Sets = append(t.Sets, table.Set{Name: p.String(), Type: nic + " . ipv6_addr", Elements: a.addresses[p]},
				table.Set{Name: p.String() + "_raw", Type: nic + " . ipv6_addr", Elements: a.addresses[p], Raw: true})
		}
	}
	addRecorders(&t, a.key)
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
	return rules
}

func matchTarget(p netip.Prefix) string {
	if p.IsSingleIP() {
		return fmt.Sprintf("@th,64,128 0x%x", p.Addr().AsSlice())
	}
	return fmt.Sprintf("@th,64,128 & 0x%s == 0x%x", net.CIDRMask(p.Bits(), 128), p.Addr().AsSlice())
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
	// check adds a chain with the rules for a guest's own addresses. Other addresses go to bad, unless they pass as private ones.
	check := func(name string, rules []string, v4 bool, match func(netip.Prefix) string, bad string) {
		if a.private != nil {
			put(name+"_private", a.private.rules(v4, match, bad)...)
			rules = append(rules, sender+" @"+privateSet+" goto "+name+"_private")
		}
		put(name, append(rules, "goto "+bad)...)
	}
	// own adds a chain that accepts packets if the header field holds an address of the guest that sent them.
	own := func(name, field string, v4 bool) {
		var rules []string
		for _, p := range a.prefixes() {
			if p.v4 == v4 {
				rules = append(rules, fmt.Sprintf("%s . %s%s @%s return", sender, field, p.mask(), p))
			}
		}
		check(name, rules, v4, func(p netip.Prefix) string { return field + " " + fsm.Target{Prefix: p}.String() }, "bad_"+name)
	}
	// unless adds a chain that drops packets that match. It also drops packets with less than 4 bytes of a transport header, because they are
	// too short to tell.
	unless := func(name, recorder string, matches ...string) {
		var rules []string
		for _, m := range matches {
			rules = append(rules, m+" goto "+recorder)
		}
		put(name, append(rules, "@th,16,16 >= 0 return", "goto bad_other")...)
	}

	// "accept" ends only this table: blocks and other restrictions still see a reported packet.
	put("spoofed", sender+" @reported accept", sender+" @dropped drop", "drop")
	if f != table.Inet {
		own("own4_arp", "arp saddr ip", true)
		put("arp4",
			"@nh,0,48 != 0x000108000604 goto bad_other", // ARP for Ethernet and IPv4, with the lengths of their addresses
			sender+" . arp saddr ether != @macs goto bad_arp_mac",
			"arp saddr ip 0.0.0.0 return", // an ARP probe, which asks whether anybody has an address
			"goto own4_arp",
		)
	}
	if f != table.ARP {
		own("own4", "ip saddr", true)
		own("own6", "ip6 saddr", false)
		check("own6_target", a.targetRules(), false, matchTarget, "bad_target")
		unless("udp4", "bad_dhcp", "udp dport 68") // DHCP answers
		put("from4",
			"ip frag-off & 0x1fff != 0 goto own4", // a later fragment
			"meta l4proto udp jump udp4",
			"ip saddr 0.0.0.0 udp sport 68 udp dport 67 return",
			// keepalived sends IGMP reports from 0.0.0.0. Staff can't allow that source, so it is left out of the list of dropped sources.
			"ip saddr 0.0.0.0 meta l4proto igmp goto spoofed",
			"goto own4",
		)
		put("nobody6", // from the unspecified address
			"icmpv6 type nd-neighbor-solicit goto own6_target", // duplicate address detection
			"icmpv6 type nd-router-solicit return",
			"icmpv6 type mld-listener-report return",
			"icmpv6 type mld2-listener-report return",
			"goto bad_other",
		)
		unless("udp6", "bad_dhcp", "udp dport 546") // DHCPv6 answers
		unless("told6", "bad_router", "icmpv6 type nd-router-advert", "icmpv6 type nd-redirect")
		put("read6",
			"frag frag-off != 0 goto own6", // a later fragment, which is useless without the first
			"meta l4proto udp jump udp6",
			"meta l4proto icmpv6 jump told6",
			"icmpv6 type nd-neighbor-advert jump own6_target",
			"ip6 saddr :: goto nobody6",
			"goto own6",
		)
		put("from6", "meta l4proto >= 0 goto read6", "goto bad_other") // headers that the kernel can't read could hide anything
	}
	put("guest", guestRules(f, sender)...)
	if f != table.ARP {
		// A frame from a foreign MAC address goes through the other checks too, so that staff learn all that is wrong with it at once.
		// ARP skips the check of its own sender field, which would count the MAC address twice and hide the IP address.
		rules := []string{"jump protocols", "goto spoofed"}
		if f != table.Inet {
			//nolint:dupword // the syntax of nftables
			rules = append([]string{"ether type arp arp saddr ip != 0.0.0.0 jump own4_arp", "ether type arp goto spoofed"}, rules...)
		}
		put("foreign_frame", rules...)
		put("protocols", protocolRules(f, sender)...)
	}
	hook := "prerouting"
	if f == table.ARP {
		hook = "input"
	}
	return append(list, table.Chain{Name: hook, Hook: hook, Priority: priority, Rules: []string{sender + " @taps jump guest"}})
}

// guestRules returns the first rules for a guest's packets.
func guestRules(f table.Family, sender string) []string {
	switch f {
	case table.ARP:
		return []string{"goto arp4"}
	case table.Netdev:
		return []string{sender + " . " + rawSourceMAC + " != @macs_raw goto bad_mac", "goto protocols"}
	default:
		return []string{sender + " . ether saddr != @macs goto bad_mac", "goto protocols"}
	}
}

// protocolRules returns the rules that distribute a guest's packets by protocol.
func protocolRules(f table.Family, sender string) []string {
	if f == table.Inet {
		return []string{"meta nfproto ipv4 goto from4", "meta nfproto ipv6 goto from6"}
	}
	// "ether type" is the type in the frame itself: for a frame with a VLAN tag it is that of the tag.
	return []string{
		"ether type ip goto from4",
		"ether type ip6 goto from6",
		"ether type arp goto arp4",
		// RARP, with which QEMU announces a guest that has arrived, has only hardware addresses.
		"ether type 0x8035 " + sender + " . @nh,64,48 @macs_raw return",
		"ether type vlan goto bad_vlan",
		"ether type 8021ad goto bad_vlan",
		"goto bad_other",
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
