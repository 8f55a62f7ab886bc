package netdev

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
)

// Routes to VMs that have left their home node are in a table of their own, which the kernel reads before the main table. So the routes
// that the hypervisor or an admin makes for a VM's host interface need no change, neither when the VM leaves nor when it comes back.
const (
	routeTable   = 4789
	rulePriority = 900
)

// Way says through which tunnel a home node reaches addresses of a VM.
type Way struct {
	state.Route
	Tunnel string
	vm     fsm.MAC
	MTU    int // 0: that of the tunnel
}

// Ways returns the routes that a node needs for VMs that it routes and that are elsewhere. where returns the node on which a VM runs, and
// here reports whether this node has the interface of the VM that a link is for.
func Ways(node string, all []state.StoredLink, where func(vm string) string, here func(*state.StoredLink) bool) []Way {
	routed := state.FilterLinks(all, func(l *state.StoredLink) bool { return l.Home.Node == node && l.Gateway != nil })
	var list []Way
	for i := range routed {
		l := &routed[i]
		at := where(l.VM)
		leaves := at == node && !here(l) // it has left, and the state does not say so yet
		replaced := false
		for j := range routed {
			o := &routed[j]
			replaced = replaced || j > i && state.ShareMACs(l, o) && (leaves || o.Away.Node == at)
		}
		if replaced || !leaves && l.Away.Node != at {
			continue
		}
		for _, r := range l.Gateway.Routes {
			list = append(list, Way{Route: r, Tunnel: l.TunnelName(), vm: l.MACs[0]})
		}
	}
	return list
}

// SetWays adds routes for these ways. If only is true, it also removes all other routes to VMs elsewhere.
func (k Kernel) SetWays(list []Way, only bool) error {
	var failed error
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		failed = errors.Join(failed, k.setWays(family, list, only))
	}
	return failed
}

func (k Kernel) setWays(family int, list []Way, only bool) error {
	want := map[netip.Prefix]Way{}
	for _, w := range list {
		if w.To.Addr().Is4() == (family == netlink.FAMILY_V4) {
			want[w.To] = w
		}
	}
	rule := netlink.NewRule()
	rule.Family, rule.Table, rule.Priority = family, routeTable, rulePriority
	rules, err := k.RuleListFiltered(family, rule, netlink.RT_FILTER_TABLE)
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		rules, err = nil, nil // a node without IPv6
	}
	if err != nil {
		return fmt.Errorf("rules for routes: %w", err)
	}
	if len(rules) == 0 && len(want) == 0 {
		return nil
	}
	for _, w := range want {
		if err := k.setWay(&w); err != nil {
			return fmt.Errorf("route %v to %s: %w", w.To, w.Tunnel, err)
		}
	}
	if len(rules) == 0 {
		if err := k.RuleAdd(rule); err != nil {
			return fmt.Errorf("rule for routes to VMs elsewhere: %w", err)
		}
	}
	if !only {
		return nil
	}
	var unwanted []netip.Prefix
	err = routes.Each(routes.Filter{Family: uint8(family), Table: routeTable}, func(r *routes.Route) bool {
		if _, wanted := want[r.To]; !wanted {
			unwanted = append(unwanted, r.To)
		}
		return true
	})
	if err != nil {
		return fmt.Errorf("routes to VMs elsewhere: %w", err)
	}
	for _, to := range unwanted {
		if err := k.RouteDel(&netlink.Route{Dst: netOf(to), Table: routeTable, Scope: netlink.SCOPE_NOWHERE}); err != nil {
			return fmt.Errorf("remove the route to %v: %w", to, err)
		}
	}
	if len(want) > 0 {
		return nil
	}
	if err := k.RuleDel(rule); err != nil {
		return fmt.Errorf("remove the rule for routes to VMs elsewhere: %w", err)
	}
	return nil
}

func (k Kernel) setWay(w *Way) error {
	link, err := k.LinkByName(w.Tunnel)
	if err != nil {
		return err
	}
	// The hardware address is set here. If the kernel had to ask for it while the VM is between both nodes, it would get no answer, and ask
	// again only after a second.
	next := w.To.Addr()
	if w.Via.IsValid() {
		next = w.Via
	}
	if w.Via.IsValid() || w.To.IsSingleIP() {
		if err := k.NeighSet(&netlink.Neigh{
			LinkIndex: link.Attrs().Index, IP: next.AsSlice(), HardwareAddr: w.vm[:], State: netlink.NUD_PERMANENT,
		}); err != nil {
			return fmt.Errorf("neighbour %v: %w", next, err)
		}
	}
	r := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: netOf(w.To), Table: routeTable, Protocol: unix.RTPROT_STATIC, MTU: w.MTU}
	if w.Via.IsValid() {
		r.Gw = w.Via.AsSlice()
		r.SetFlag(netlink.FLAG_ONLINK)
	} else if next.Is4() {
		r.Scope = netlink.SCOPE_LINK
	}
	return k.RouteReplace(r)
}
