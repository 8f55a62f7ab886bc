package linkrules

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// Senders describes the home nodes of the whole fleet. Both lists are sorted.
type Senders struct {
	Addresses []netip.Addr // all that these nodes have: WireGuard sends from another address than the link
	Ports     []uint16     // to which they send VXLAN packets
}

// SendersOf returns the addresses and ports of the home nodes of these links.
func SendersOf(view *fsm.View, all []state.StoredLink) Senders {
	var s Senders
	seen := map[string]bool{}
	for i := range all {
		l := &all[i]
		s.Addresses, s.Ports = append(s.Addresses, l.Home.Address), append(s.Ports, l.Port)
		if n, known := view.Node(l.Home.Node); known && !seen[n.ID] {
			seen[n.ID] = true
			s.Addresses = append(s.Addresses, n.Addresses...)
		}
	}
	slices.SortFunc(s.Addresses, netip.Addr.Compare)
	slices.Sort(s.Ports)
	return Senders{slices.Compact(s.Addresses), slices.Compact(s.Ports)}
}

// wireGuardData matches WireGuard's data packets. Their UDP payload starts with the message type 4 and three bytes of zero.
const wireGuardData = "meta l4proto udp @th,64,32 0x4000000"

// noLoops returns a table that keeps the packets that carry links out of the tunnels of the given links.
//
// These packets usually leave a home node through the home bridge, and the tunnels are ports of that bridge. If the bridge has not learned
// the router's MAC address, it floods each packet to all ports, and every tunnel encapsulates it again. If the switch floods, too, two home
// nodes in one segment do the same with each other's packets.
func noLoops(links []*state.StoredLink, from Senders) table.Table {
	var tunnels, guests, ports []string
	homes, away := map[bool][]string{}, map[bool][]string{} // key: whether the address is IPv6
	for _, l := range links {
		tunnels = append(tunnels, l.TunnelName())
		away[l.Away.Address.Is6()] = append(away[l.Away.Address.Is6()], l.Away.Address.String())
		for _, mac := range l.MACs {
			guests = append(guests, mac.String())
		}
	}
	for _, port := range from.Ports {
		ports = append(ports, strconv.Itoa(int(port)))
	}
	for _, a := range from.Addresses {
		homes[a.Is6()] = append(homes[a.Is6()], a.String())
	}
	return table.Table{Family: table.Bridge, Sets: []table.Set{
		{Name: "tunnels", Type: "ifname", Elements: table.ElementsOf(tunnels...)},
		{Name: "guests", Type: "ether_addr", Elements: table.ElementsOf(guests...)},
		{Name: "away4", Type: "ipv4_addr", Elements: table.ElementsOf(away[false]...)},
		{Name: "away6", Type: "ipv6_addr", Elements: table.ElementsOf(away[true]...)},
		{Name: "homes4", Type: "ipv4_addr", Elements: table.ElementsOf(homes[false]...)},
		{Name: "homes6", Type: "ipv6_addr", Elements: table.ElementsOf(homes[true]...)},
		{Name: "ports", Type: "inet_service", Elements: table.ElementsOf(ports...)},
	}, Chains: []table.Chain{
		{Name: "out", Hook: "postrouting", Rules: []string{
			"oifname @tunnels ether daddr != @guests ip saddr @homes4 goto flooded",
			"oifname @tunnels ether daddr != @guests ip6 saddr @homes6 goto flooded",
		}},
		{Name: "flooded", Rules: []string{
			"udp dport @ports drop",
			wireGuardData + " drop",
			"ip daddr @away4 drop", // fragments and IPsec, which have no UDP header
			"ip6 daddr @away6 drop",
		}},
	}}
}
