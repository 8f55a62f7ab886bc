package wireguard

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/linux/routes"
)

// The routes to peers are in a table that the kernel reads only for packets that are bound to the interface, as those of encrypted tunnels
// are. All other packets between the nodes keep their way. Each route has the MTU of its path.
const (
	routeTable   = 4790
	rulePriority = 899 // unless a rule of the hoster makes it lower, see priorityAmong
)

func (d *Device) setRoutes(peers []Peer, only bool) error {
	if d.routes == nil {
		d.routes = map[netip.Addr]int{}
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		want := map[netip.Addr]int{}
		for _, p := range peers {
			if a := p.Endpoint.Addr(); a.Is4() == (family == netlink.FAMILY_V4) {
				want[a] = p.MTU
			}
		}
		if err := d.setFamily(family, want, only); err != nil {
			return fmt.Errorf("routes of %s: %w", state.WireGuardName, err)
		}
	}
	return nil
}

// setFamily sets the rule and the routes of an address family. want has the MTU of each route.
func (d *Device) setFamily(family int, want map[netip.Addr]int, only bool) error {
	all, err := netlink.RuleList(family)
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		err = nil // a node without IPv6
	}
	var priorities []int // of our rules
	for i := range all {
		if all[i].Table == routeTable {
			priorities = append(priorities, all[i].Priority)
		}
	}
	if err != nil || len(priorities)+len(want) == 0 {
		return err
	}
	has := map[netip.Addr]bool{}
	err = routes.Each(routes.Filter{Family: uint8(family), Table: routeTable}, func(r *routes.Route) bool {
		has[r.To.Addr()] = true
		return true
	})
	if err != nil {
		return err
	}
	for to, mtu := range want {
		if has[to] && d.routes[to] == mtu {
			continue
		}
		if err := netlink.RouteReplace(routeTo(to, mtu)); err != nil {
			return fmt.Errorf("%v: %w", to, err)
		}
		d.routes[to] = mtu
		if !has[to] && to.Is6() {
			if err := flushCachedRoutes(family); err != nil {
				return err
			}
		}
	}
	for to := range has {
		if _, stays := want[to]; only && !stays {
			if err := netlink.RouteDel(routeTo(to, 0)); err != nil {
				return fmt.Errorf("remove %v: %w", to, err)
			}
			delete(d.routes, to)
		}
	}
	needed, priority := len(want) > 0 || !only, priorityAmong(family, all)
	if needed && !slices.Contains(priorities, priority) {
		if err := netlink.RuleAdd(ruleAt(family, priority)); err != nil {
			return err
		}
	}
	for _, p := range priorities {
		if !needed || p != priority {
			err = errors.Join(err, netlink.RuleDel(ruleAt(family, p)))
		}
	}
	return err
}

// priorityAmong returns the priority for our rule. For IPv6, it must precede the hoster's rules, such as those that route by source: IPv6
// takes a route through another interface even for a packet that is bound to ours.
func priorityAmong(family int, rules []netlink.Rule) int {
	priority := rulePriority
	for i := range rules {
		if r := &rules[i]; family == netlink.FAMILY_V6 && r.Table != routeTable && r.Priority > 0 {
			priority = min(priority, r.Priority-1)
		}
	}
	return priority
}

func ruleAt(family, priority int) *netlink.Rule {
	rule := netlink.NewRule()
	rule.Family, rule.Table, rule.Priority, rule.OifName = family, routeTable, priority, state.WireGuardName
	return rule
}

// flushCachedRoutes adds a rule and removes it again. While an IPv6 route of ours is missing, tunnels cache one of the main table. A change
// of the rules ends that, but a new route in another table does not.
func flushCachedRoutes(family int) error {
	rule := ruleAt(family, rulePriority+1)
	if err := netlink.RuleAdd(rule); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	return netlink.RuleDel(rule)
}

func routeTo(to netip.Addr, mtu int) *netlink.Route {
	return &netlink.Route{LinkIndex: state.WireGuardIndex, Dst: netOf(to), Table: routeTable, Protocol: unix.RTPROT_STATIC, MTU: mtu}
}
