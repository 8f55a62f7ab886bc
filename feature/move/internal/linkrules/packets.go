// Package linkrules declares the nftables tables of links and second addresses. It has no I/O.
package linkrules

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// overhead4 and overhead6 are the bytes that a link adds to each packet over IPv4 and IPv6: the headers of IP, UDP, VXLAN and Ethernet.
const (
	overhead4, overhead6 = 20 + 8 + 8 + 14, 40 + 8 + 8 + 14
	// TCPHeaders is the length of the headers of IPv6 and TCP, which a segment size does not count.
	TCPHeaders = 40 + 20
	// MinMTU is the size of the packets that every link of IPv6 must carry. Senders can't be told to make smaller ones (RFC 8200).
	MinMTU = 1280
)

// VXLANOverhead returns the bytes that a link to an address adds to each packet, without encryption.
func VXLANOverhead(to netip.Addr) int {
	if to.Is6() {
		return overhead6
	}
	return overhead4
}

// Overhead returns the bytes that a link adds to each packet, with its encryption.
func Overhead(l *state.StoredLink) int {
	if l.Encrypted.Any() {
		return VXLANOverhead(l.Home.Address) + state.WireGuardOverhead(l.Home.Address)
	}
	return VXLANOverhead(l.Home.Address)
}

// SegmentSize returns the largest TCP segment that passes a link in one packet, if the path takes packets of pathMTU bytes. It is 0 if all
// packets of the VM fit.
func SegmentSize(l *state.StoredLink, pathMTU int) int {
	overhead := Overhead(l)
	if pathMTU-overhead >= l.MTU {
		return 0
	}
	return pathMTU - overhead - TCPHeaders
}

// Room says how large packets of a link may be.
type Room struct {
	Segment   int  // the result of SegmentSize
	Pieces    bool // larger packets pass in fragments
	Encrypted bool // the link was encrypted when this was measured
	PathMTU   int  // what the kernel knew of the path then
}

// Tables returns the rules for packets of links. rooms has the packet sizes of the links whose home is this node.
func Tables(node string, all []state.StoredLink, rooms map[uint32]Room, from Senders) []table.Table {
	var segments []string
	var bridged []*state.StoredLink                         // links whose tunnels are in this node's own bridges
	var encrypted []*state.StoredLink                       // links that this node sends through WireGuard
	ends := map[uint32]state.Side{}                         // by the number of the link
	small, routed := map[int][]string{}, map[int][]string{} // by segment size: tunnels that are ports of a bridge, and others
	for i := range all {
		l := &all[i]
		switch node {
		case l.Away.Node:
			segments = append(segments, l.SegmentName())
		case l.Home.Node:
			if l.Gateway == nil {
				bridged = append(bridged, l)
			}
			if size := rooms[l.Number].Segment; size > 0 && l.Gateway == nil {
				small[size] = append(small[size], l.TunnelName())
			} else if size > 0 {
				routed[size] = append(routed[size], l.TunnelName())
			}
		default:
			continue
		}
		ends[l.Number], _ = l.SideOf(node)
		if ends[l.Number].Sends {
			encrypted = append(encrypted, l)
		}
	}
	if len(ends) == 0 {
		return nil
	}
	// The kernel takes VXLAN packets from any sender, and a forged one would enter the VM's segment.
	fence := table.Table{Family: table.Inet, Sets: []table.Set{
		{Name: "segments", Type: "ifname", Elements: table.ElementsOf(segments...)},
	}, Chains: []table.Chain{{Name: "in", Hook: "input", Priority: -300, Rules: []string{
		"iifname @segments drop", // this node must not take part in the VM's segment as a host
		"meta l4proto udp goto links",
	}}}}
	fence.Chains = append(fence.Chains, senderChecks("links", slices.Sorted(maps.Keys(ends)), ends)...)
	if len(encrypted) > 0 {
		fence.Chains = append(fence.Chains, noClearText(encrypted))
	}
	if len(routed) > 0 {
		fence = fit(fence, table.Chain{Name: "to_link", Hook: "forward"}, table.Chain{Name: "from_link", Hook: "forward"}, routed)
	}
	if len(bridged) == 0 {
		return []table.Table{fence}
	}
	bridge := fixMACs(noLoops(bridged, from), bridged)
	if len(small) > 0 {
		bridge = fit(bridge, table.Chain{Name: "to_link", Hook: "postrouting"}, table.Chain{Name: "from_link", Hook: "prerouting"}, small)
	}
	return []table.Table{fence, bridge}
}

// fixMACs adds rules to a table for links whose VM had a port that is locked or does not learn. Only the VM's own addresses, and those of
// the link, may then come out of the tunnel.
func fixMACs(t table.Table, links []*state.StoredLink) table.Table {
	var tunnels, allowed []string
	for _, l := range links {
		if !l.Settings.FixedMACs {
			continue
		}
		tunnels = append(tunnels, l.TunnelName())
		for _, mac := range append([]fsm.MAC{fsm.MAC(state.HardwareAddr(l.Number, state.MACBridge)), l.RouterMAC()}, l.MACs...) {
			allowed = append(allowed, l.TunnelName()+" . "+mac.String())
		}
	}
	if len(tunnels) > 0 {
		t.Sets = append(t.Sets, table.Set{Name: "fixed", Type: "ifname", Elements: table.ElementsOf(tunnels...)},
			table.Set{Name: "senders", Type: "ifname . ether_addr", Elements: table.ElementsOf(allowed...)})
		t.Chains = append(t.Chains, table.Chain{Name: "senders", Hook: "prerouting", Rules: []string{
			"iifname @fixed iifname . ether saddr != @senders drop",
		}})
	}
	return t
}

// fit adds rules to a table, so that new TCP connections through tunnels send no packets that are too large.
func fit(t table.Table, to, from table.Chain, small map[int][]string) table.Table {
	for _, size := range slices.Sorted(maps.Keys(small)) {
		set := table.Set{Name: fmt.Sprint("small", len(t.Sets)), Type: "ifname", Elements: table.ElementsOf(small[size]...)}
		t.Sets = append(t.Sets, set)
		lower := fmt.Sprintf("tcp flags syn tcp option maxseg size > %d tcp option maxseg size set %[1]d", size)
		to.Rules = append(to.Rules, fmt.Sprintf("oifname @%s %s", set.Name, lower))
		from.Rules = append(from.Rules, fmt.Sprintf("iifname @%s %s", set.Name, lower))
	}
	t.Chains = append(t.Chains, to, from)
	return t
}

// vni is the place of the link's number in a VXLAN packet: 32 bits behind the UDP header, of which the last 8 are zero.
const vni = "@th,96,32"

// senderChecks returns chains that drop the packets of links unless they come from the far end, through WireGuard if that end encrypts.
// The chains are a binary search over the sorted numbers. A set won't do: nft has no type for VXLAN identifiers, and can't load a saved
// ruleset that looks them up as another type.
func senderChecks(name string, numbers []uint32, ends map[uint32]state.Side) []table.Chain {
	const linksPerChain = 4
	chain := table.Chain{Name: name}
	if len(numbers) > linksPerChain {
		half, low, high := len(numbers)/2, name+"0", name+"1"
		chain.Rules = []string{fmt.Sprintf("%s < %d goto %s", vni, numbers[half]<<8, low), "goto " + high}
		return slices.Concat([]table.Chain{chain}, senderChecks(low, numbers[:half], ends), senderChecks(high, numbers[half:], ends))
	}
	for _, number := range numbers {
		link, far := fmt.Sprintf("%s %d", vni, number<<8), ends[number].Far.Address
		fromFar := fmt.Sprintf("%s %s saddr %v", link, ipFamily(far), far)
		if ends[number].Receives && !ends[number].AtHome { // at home, such a frame would enter the segment
			chain.Rules = append(chain.Rules, fromFar+" "+sizeProbe(number)+" accept")
		}
		if ends[number].Receives {
			fromFar += " iifname " + state.WireGuardName
		}
		chain.Rules = append(chain.Rules, fromFar+" accept", link+" drop")
	}
	return []table.Chain{chain}
}
