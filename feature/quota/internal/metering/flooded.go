package metering

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// An address is a VM's own for sourceTime after the VM has sent from it. A node remembers sourceSize addresses of each family.
const (
	sourceTime = 2 * time.Minute
	sourceSize = 1 << 16
)

// countAllFrames is the rule for a packet whose source address can't be remembered. It fails closed: all frames to the sender count for a
// while. Otherwise a customer could fill the sets to get free traffic.
const countAllFrames = "update @unknown_sources { iifname }"

func (ip ipOf) rememberSource() string {
	return fmt.Sprintf("update @sources_%[1]s { iifname . %[1]s saddr }", ip.name)
}

// destinationNIC returns the key of the set "macs".
func destinationNIC(family table.Family) string {
	if family == table.Netdev { // nft has no name for the field there
		return "oifname . @ll,0,48"
	}
	return "oifname . ether daddr"
}

// switchedNICs returns the MAC addresses of the VMs' NICs that can get flooded frames, by their interfaces.
func switchedNICs(p *plan, vms []string) map[string]fsm.MAC {
	macs := map[string]fsm.MAC{}
	for _, id := range vms {
		g := p.Guests[id]
		for _, n := range g.NICs {
			switched := func(c restrict.NICMatch) bool { return c.Element == n.Tap && c.Network != fsm.NetworkRouted }
			if n.MAC != (fsm.MAC{}) && slices.ContainsFunc(g.Matches, switched) {
				macs[n.Tap] = n.MAC
			}
		}
	}
	return macs
}

// skipFlooded returns rules that apply the counting rules to all frames except those for other NICs, and adds what they need to a table. A
// switch floods a frame to all ports if it does not know the destination, as when that VM is off.
//
// The NIC's MAC address is not enough to decide. A guest can give its router any address by ARP, even one from which it never sends. So
// frames also count if they go to an IP address from which the guest sends.
func (p *layout) skipFlooded(t *table.Table, d fsm.Direction, counting []string) (rules []string) {
	if d == fsm.Out {
		const next = "out_classes"
		for _, ip := range families() {
			t.Sets = append(t.Sets, table.Set{
				Name: "sources_" + ip.name, Type: "ifname . " + ip.address, Dynamic: true, Size: sourceSize, Timeout: sourceTime,
			})
			rules = append(rules, ip.rememberSource()+" goto "+next)
		}
		t.Sets = append(t.Sets, table.Set{Name: "unknown_sources", Type: "ifname", Dynamic: true, Size: sourceSize, Timeout: sourceTime})
		t.Chains = append(t.Chains, table.Chain{Name: next, Rules: counting})
		return append(rules, countAllFrames, "goto "+next)
	}
	var nics []string
	for tap, mac := range p.macs {
		nics = append(nics, tap+" . "+mac.String())
	}
	t.Sets = append(t.Sets,
		table.Set{Name: "macs", Type: "ifname . ether_addr", Raw: t.Family == table.Netdev, Elements: table.ElementsOf(nics...)},
		table.Set{Name: "switched", Type: "ifname", Elements: table.ElementsOf(slices.Collect(maps.Keys(p.macs))...)})
	other := table.Chain{Name: "other_mac", Rules: []string{"oifname != @switched return"}}
	for _, ip := range families() {
		other.Rules = append(other.Rules, fmt.Sprintf("oifname . %[1]s daddr @sources_%[1]s return", ip.name))
	}
	other.Rules = append(other.Rules, "oifname != @unknown_sources accept")
	t.Chains = append(t.Chains, other)
	return append([]string{destinationNIC(t.Family) + " != @macs jump " + other.Name}, counting...)
}
