package linkrules

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

// secondSize limits the connections of a second address that are remembered, and secondTime is how long an idle one is remembered.
const secondSize, secondTime = 131072, 10 * time.Minute

// Translations returns the tables that translate between second addresses and the VMs' own ones. If a VM has migrated away from the node
// with its second address, the tables on its new node send its answers back to that node.
func Translations(node string, all []state.StoredLink, r netdev.Router, view *fsm.View) []table.Table {
	const (
		from = "meta l4proto . ip saddr . th sport . th dport"
		to   = "meta l4proto . ip daddr . th dport . th sport"
	)
	t := table.Table{Family: table.Bridge}
	in, out := table.Chain{Name: "in", Hook: "prerouting", Priority: -300}, table.Chain{Name: "out", Hook: "postrouting", Priority: 300}
	for i := range all {
		l := &all[i]
		own := migrate.AddressOf(view, l.VM)
		if l.Second == nil || !own.IsValid() {
			continue
		}
		if vm, _ := view.VM(l.VM); l.Away.Node != node && vm.Node != node && vm.Destination != node {
			continue
		}
		clients, cable, second := "@came"+l.ID(), l.CableName(), l.Second.Address
		t.Sets = append(t.Sets, table.Set{
			Name: clients[1:], Type: "inet_proto . ipv4_addr . inet_service . inet_service",
			Dynamic: true, Size: secondSize, Timeout: secondTime,
		})
		if l.Away.Node == node {
			in.Rules = append(in.Rules, fmt.Sprintf("iifname %s goto enter%d", cable, l.Number), fmt.Sprintf("iifname %s accept", l.PlugName()))
		}
		for _, mac := range l.MACs {
			in.Rules = append(in.Rules, fmt.Sprintf("ether saddr %v %s %s ether daddr set %v accept", mac, to, clients, l.RouterMAC()))
		}
		if l.Away.Node != node {
			in.Rules = append(in.Rules, fmt.Sprintf("ether saddr %v ip daddr %v update %s { %s } accept", l.RouterMAC(), own, clients, from))
			continue
		}
		out.Rules = append(out.Rules, fmt.Sprintf("oifname %s goto leave%d", cable, l.Number))
		enter, leave := table.Chain{Name: fmt.Sprint("enter", l.Number)}, table.Chain{Name: fmt.Sprint("leave", l.Number)}
		enter.Rules = []string{
			fmt.Sprintf("arp operation == 1 arp daddr ip %v arp saddr ether set %v arp daddr ip set %v ether saddr set %[2]v accept",
				second, l.RouterMAC(), own),
		}
		for _, protocol := range []string{"tcp", "udp"} {
			enter.Rules = append(enter.Rules, fmt.Sprintf(
				"ip daddr %v meta l4proto %s update %s { %s } ether saddr set %v ip daddr set %v accept", second, protocol, clients, from,
				l.RouterMAC(),
				own))
		}
		enter.Rules = append(enter.Rules, "drop") // nothing else may pass between both networks
		leave.Rules = []string{
			fmt.Sprintf("arp operation == 2 arp saddr ip %v arp saddr ip set %v arp daddr ether set %v ether daddr set %[3]v accept",
				own, second, r.MAC),
			fmt.Sprintf("ip saddr %v %s %s ether daddr set %v ip saddr set %v accept", own, to, clients, r.MAC, second),
			"drop",
		}
		t.Chains = append(t.Chains, enter, leave)
	}
	if len(t.Sets) == 0 {
		return nil
	}
	t.Chains = append(t.Chains, in, out)
	return []table.Table{t}
}
