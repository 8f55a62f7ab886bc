package linkrules

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/state"
)

// SharePort returns rules by which WireGuard uses the UDP ports of links, although VXLAN has bound them. WireGuard listens on another
// port, and sends to a link's port. There its packets are told from VXLAN by their first byte, which is 1 to 4 instead of 8. They are
// handed over after the node's firewall has seen them. They also get the link's port as their source, because WireGuard answers there.
//
// sources has the address that this node uses for each far end. Until a peer has answered, WireGuard routes its packets without a source
// address, and takes the one that this route prefers. So the rules set the address, and route the packet again: the node may route by
// source. The kernel does that only if the address changes, so handshakes first lose theirs.
func SharePort(listen uint16, ports []uint16, sources map[netip.Addr]netip.Addr) table.Table {
	const beforeConntrack, afterFirewalls = -450, 10000
	in := table.Chain{Name: "in", Hook: "input", Priority: afterFirewalls}
	out := table.Chain{Name: "out", Hook: "output", Priority: beforeConntrack, Reroute: true, Rules: []string{
		fmt.Sprintf("udp sport %d goto source", listen),
	}}
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		in.Rules = append(in.Rules, fmt.Sprintf("udp dport %d @th,64,8 <= 4 udp sport set %[1]d udp dport set %d", port, listen))
		out.Rules = append(out.Rules, dropOwnTooBig(port))
	}
	handshakes := table.Chain{Name: "handshakes", Hook: "output", Priority: beforeConntrack - 1, Rules: []string{
		fmt.Sprintf("udp sport %d @th,64,8 <= 3 goto no_source", listen),
	}}
	source, noSource := table.Chain{Name: "source"}, table.Chain{Name: "no_source"}
	for _, far := range slices.SortedFunc(maps.Keys(sources), netip.Addr.Compare) {
		family, unspecified := ipFamily(far), netip.PrefixFrom(far, 0).Masked().Addr()
		source.Rules = append(source.Rules, fmt.Sprintf("%s daddr %v %[1]s saddr != %[3]v %[1]s saddr set %[3]v", family, far, sources[far]))
		noSource.Rules = append(noSource.Rules, fmt.Sprintf("%s daddr %v %[1]s saddr set %[3]v", family, far, unspecified))
	}
	return table.Table{Family: table.Inet, Chains: []table.Chain{source, noSource, in, handshakes, out}}
}

// dropOwnTooBig returns a rule that drops the ICMPv6 message "packet too big" that the kernel sends to itself about a VXLAN packet. The
// message has the MTU of the route into WireGuard, but the kernel would apply it to the route through the uplink, which has the same
// destination. The next route into WireGuard would then be smaller again.
func dropOwnTooBig(port uint16) string {
	const quotedProtocol, quotedPort = "@th,112,8", "@th,400,16" // in the packet that follows the 8 bytes of ICMPv6
	return fmt.Sprintf(`oifname "lo" icmpv6 type 2 %s 17 %s %d drop`, quotedProtocol, quotedPort, port)
}

func ipFamily(a netip.Addr) string {
	if a.Is6() {
		return "ip6"
	}
	return "ip"
}

// sizeProbe matches the frames by which a home node measures the path of a link. They are in clear text, because WireGuard lets routers
// fragment its packets. They carry no data, and end at the link's own bridge.
func sizeProbe(number uint32) string {
	hex := func(last byte) string { return fmt.Sprintf("%#x", []byte(state.HardwareAddr(number, last))) }
	return fmt.Sprintf("@th,128,48 %s @th,176,48 %s", hex(state.MACBridge), hex(state.MACGuest))
}

// noClearText returns a chain that drops the packets of encrypted links if they would leave unencrypted. The kernel sends IPv6 by the
// usual route if another program has removed our routing rule.
func noClearText(links []*state.StoredLink) table.Chain {
	chain := table.Chain{Name: "out", Hook: "output", Priority: -300, Rules: []string{
		"oifname " + state.WireGuardName + " accept", "meta l4proto != udp accept", "@th,64,8 != 8 accept",
	}}
	for _, l := range links {
		link := fmt.Sprintf("udp dport %d %s %d", l.Port, vni, l.Number<<8)
		chain.Rules = append(chain.Rules, link+" "+sizeProbe(l.Number)+" accept", link+" drop")
	}
	return chain
}
