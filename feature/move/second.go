package move

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// Second is an address of the away node's own network at which clients reach the VM, too. So their packets need not pass the VM's home
// node, whose uplink may be full. The VM does not know this address: the away node translates between it and the VM's own address.
type Second struct {
	Address netip.Addr `json:"address"`
	Bridge  string     `json:"bridge"` // of the away node
}

// router is the router through which the packets of second addresses come and go.
type router struct {
	bridge string // the node's bridge that leads to the router
	mac    fsm.MAC
}

// Router returns the router of this node's default route.
func (k kernel) Router() (router, error) {
	outside := net.IPv4(240, 0, 0, 1) // a reserved address, which only the default route covers
	routes, err := k.RouteGet(outside)
	if err != nil || len(routes) == 0 || routes[0].Gw == nil {
		return router{}, errors.Join(errors.New("this node has no default route for IPv4"), err)
	}
	link, err := k.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return router{}, err
	}
	if link.Type() != "bridge" {
		return router{}, fmt.Errorf("the default route leads through %s, which is not a bridge", link.Attrs().Name)
	}
	near, err := k.NeighList(routes[0].LinkIndex, netlink.FAMILY_V4)
	if err != nil {
		return router{}, err
	}
	for _, n := range near {
		if n.IP.Equal(routes[0].Gw) && len(n.HardwareAddr) == len(fsm.MAC{}) {
			return router{link.Attrs().Name, fsm.MAC(n.HardwareAddr)}, nil
		}
	}
	return router{}, fmt.Errorf("the router %v does not answer", routes[0].Gw)
}

// routerMAC is the MAC address at which the VM sees the router. The router's real one is not used, because it may equal that of the VM's
// gateway at home: routers with VRRP often have the same one.
func (l *numbered) routerMAC() fsm.MAC { return fsm.MAC(hardware(l.number, macRouter)) }

// secondSize limits the connections of a second address that are remembered, and secondTime is how long an idle one is remembered.
const secondSize, secondTime = 131072, 10 * time.Minute

// translations returns the tables that translate between second addresses and the VMs' own ones. ownAddress returns the latter.
func translations(node string, all []numbered, r router, ownAddress func(vm string) netip.Addr) []table.Table {
	const (
		from = "meta l4proto . ip saddr . th sport . th dport"
		to   = "meta l4proto . ip daddr . th dport . th sport"
	)
	t := table.Table{Family: table.Bridge}
	in, out := table.Chain{Name: "in", Hook: "prerouting", Priority: -300}, table.Chain{Name: "out", Hook: "postrouting", Priority: 300}
	for i := range all {
		l := &all[i]
		own := ownAddress(l.VM)
		if l.Away.Node != node || l.Second == nil || !own.IsValid() {
			continue
		}
		clients, cable, second := "@came"+l.id(), l.cableName(), l.Second.Address
		t.Sets = append(t.Sets, table.Set{
			Name: clients[1:], Type: "inet_proto . ipv4_addr . inet_service . inet_service",
			Dynamic: true, Size: secondSize, Timeout: secondTime,
		})
		in.Rules = append(in.Rules, fmt.Sprintf("iifname %s goto enter%d", cable, l.number), fmt.Sprintf("iifname %s accept", l.plugName()))
		for _, mac := range l.MACs {
			in.Rules = append(in.Rules, fmt.Sprintf("ether saddr %v %s %s ether daddr set %v accept", mac, to, clients, l.routerMAC()))
		}
		out.Rules = append(out.Rules, fmt.Sprintf("oifname %s goto leave%d", cable, l.number))
		enter, leave := table.Chain{Name: fmt.Sprint("enter", l.number)}, table.Chain{Name: fmt.Sprint("leave", l.number)}
		enter.Rules = []string{
			fmt.Sprintf("arp operation == 1 arp daddr ip %v arp saddr ether set %v arp daddr ip set %v ether saddr set %[2]v accept",
				second, l.routerMAC(), own),
		}
		for _, protocol := range []string{"tcp", "udp"} {
			enter.Rules = append(enter.Rules, fmt.Sprintf(
				"ip daddr %v meta l4proto %s update %s { %s } ether saddr set %v ip daddr set %v accept", second, protocol, clients, from, l.routerMAC(),
				own))
		}
		enter.Rules = append(enter.Rules, "drop") // nothing else may pass between both networks
		leave.Rules = []string{
			fmt.Sprintf("arp operation == 2 arp saddr ip %v arp saddr ip set %v arp daddr ether set %v ether daddr set %[3]v accept",
				own, second, r.mac),
			fmt.Sprintf("ip saddr %v %s %s ether daddr set %v ip saddr set %v accept", own, to, clients, r.mac, second),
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

// translate brings the rules for second addresses up to date. It returns the links with only those second addresses that have rules: a
// cable without rules would join both networks. So cables are made after their rules, and removed before them.
func (m *mover) translate(ctx context.Context, all []numbered, existing interfaces) ([]numbered, error) {
	wired := func(l *numbered) bool { return existing.has(l.cableName()) } // then it has rules already
	if !m.caughtUp() {
		return onlySeconds(all, wired), nil // the state may be older than what exists
	}
	var r router
	if len(of(all, func(l *numbered) bool { return l.Second != nil && l.Away.Node == m.node.ID })) > 0 {
		var err error
		if r, err = m.kernel.Router(); err != nil {
			return onlySeconds(all, wired), fmt.Errorf("second addresses of VMs: %w", err)
		}
	}
	view := m.node.View()
	all = onlySeconds(all, func(l *numbered) bool {
		return l.Away.Node != m.node.ID || l.Second.Bridge == r.bridge && addressOf(view, l.VM).IsValid()
	})
	var failed error
	for name := range existing.named {
		needed := func(l numbered) bool {
			return l.number == numberOf(name) && l.Second != nil && l.Away.Node == m.node.ID
		}
		if isCable(name) && !slices.ContainsFunc(all, needed) {
			failed = errors.Join(failed, m.kernel.Delete(device{name: name, number: numberOf(name)}))
		}
	}
	if failed != nil {
		return onlySeconds(all, wired), failed
	}
	tables := translations(m.node.ID, all, r, func(vm string) netip.Addr { return addressOf(view, vm) })
	if key := fmt.Sprintf("%+v", tables); key != m.seconds {
		if err := m.second.Apply(ctx, tables...); err != nil {
			return onlySeconds(all, wired), fmt.Errorf("second addresses of VMs: %w", err)
		}
		m.seconds = key
	}
	return all, nil
}

// onlySeconds returns the links, with only those second addresses that fulfil a condition.
func onlySeconds(all []numbered, matches func(*numbered) bool) []numbered {
	all = slices.Clone(all)
	for i := range all {
		if l := &all[i]; l.Second != nil && !matches(l) {
			l.Second = nil
		}
	}
	return all
}

// pool returns the addresses that VMs from other networks can get here.
func (c *Config) pool() (all []netip.Prefix, err error) {
	for _, text := range c.Pool {
		p, err := netip.ParsePrefix(text)
		if err != nil || !p.Addr().Is4() || p.Masked() != p || p.Bits() < minPoolBits {
			return nil, fmt.Errorf("pool: %q is not an IPv4 prefix with at most 256 addresses, such as 198.51.100.64/28", text)
		}
		all = append(all, p)
	}
	return all, nil
}

const minPoolBits = 24

// unused returns the addresses of the pool that are free: no VM has them, and no DNS name of a moved VM still leads to them.
func unused(view *fsm.View, pool []netip.Prefix) (left []netip.Addr) {
	taken := map[netip.Addr]bool{}
	for _, l := range stored(view) {
		if l.Second != nil {
			taken[l.Second.Address] = true
		}
	}
	for _, move := range feature.Objects[Move](view, objectMove) {
		taken[move.Second] = true
	}
	for _, p := range pool {
		for a := p.Addr(); p.Contains(a); a = a.Next() {
			used := taken[a]
			for range view.VMsWithin(netip.PrefixFrom(a, a.BitLen())) {
				used = true
			}
			if !used {
				left = append(left, a)
			}
		}
	}
	return left
}

// uniqueSeconds leaves out second addresses that another VM has, too: nodes with the same pool may choose one at the same moment. Then the
// link with the lowest number keeps the address, and giveSecond gives the other VM a new one.
func uniqueSeconds(all []numbered) []numbered {
	owners := map[netip.Addr]*numbered{}
	for i := range all {
		if l := &all[i]; l.Second != nil && (owners[l.Second.Address] == nil || l.number < owners[l.Second.Address].number) {
			owners[l.Second.Address] = l
		}
	}
	return onlySeconds(all, func(l *numbered) bool { return owners[l.Second.Address].VM == l.VM })
}

// grant is a second address for the VM of a link, or the reason why the VM gets none.
type grant struct {
	numbered
	address netip.Addr
	why     string // "" if there is an address
}

// grants returns a grant for each VM that was moved to a node on request, and that has a link but no second address yet.
func grants(node string, view *fsm.View, all []numbered, pool []netip.Prefix) (list []grant) {
	for _, l := range all {
		move, asked := feature.GetObject[Move](view, objectMove, l.VM)
		if l.Away.Node == node && l.Second == nil && l.Gateway == nil && asked && move.To == node && move.State != moveFailed {
			list = append(list, grant{numbered: l})
		}
	}
	if len(list) == 0 {
		return nil
	}
	left := unused(view, pool)
	for i := range list {
		switch g := &list[i]; {
		case !addressOf(view, g.VM).IsValid():
			g.why = "its own IPv4 address is not known"
		case len(left) == 0:
			g.why = "the pool of [move] has no free address"
		default:
			g.address, left = left[0], left[1:]
		}
	}
	return list
}

// giveSecond gives addresses of this node's pool to VMs.
func (m *mover) giveSecond(ctx context.Context, all []numbered) {
	pool, _ := m.cfg.pool()
	if len(pool) == 0 || !m.caughtUp() {
		return
	}
	for _, g := range grants(m.node.ID, m.node.View(), all, pool) {
		m.extras.Try(ctx, taskSecond+g.id(), func(ctx context.Context) error {
			if g.why != "" {
				return fmt.Errorf("VM %s has no second address here: %s", g.VM, g.why)
			}
			r, err := m.kernel.Router()
			if err != nil {
				return fmt.Errorf("VM %s has no second address here: %w", g.VM, err)
			}
			g.Second = &Second{Address: g.address, Bridge: r.bridge}
			m.node.Log.Info("a VM gets a second address", "vm", g.VM, "address", g.address)
			return m.put(ctx, &g.numbered, g.revision)
		})
	}
}

// isCable reports whether an interface is an end of a cable.
func isCable(name string) bool {
	return numberOf(name) != 0 && (strings.HasPrefix(name, cablePrefix) || strings.HasPrefix(name, plugPrefix))
}
