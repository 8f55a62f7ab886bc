package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/util/configtype"
)

// registrar keeps this node's entry in the registry up to date: its addresses, gateways and hardware addresses, which no node may block. It
// checks them every few seconds, and proposes a new entry only if something has changed.
type registrar struct {
	log      *slog.Logger
	cfg      Config
	version  string
	store    *fsm.Store
	propose  func(context.Context, fsm.Command) (fsm.Result, error)
	enforcer *enforcing.Enforcer
	// generation returns how often this agent was started, or 0 before the cluster has counted the present start.
	generation func() uint64
	taps       func() map[string]bool // interfaces of local guests, which are not this node's own
	guards     []netip.Prefix         // protected prefixes last passed to the enforcer
	gateways   gatewayMACs
	routes     *routes.Tracker
	peerHops   peerHops
}

const registrarInterval = 5 * time.Second

// Run keeps the entry up to date until ctx ends. Call it after the state was read from the disk: a route can lead to a guest, and without
// the state the guest's address would be protected like that of a gateway.
func (r *registrar) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		index := r.store.View().Index()
		n, ok := r.protect()
		r.enforcer.Begin()
		if ok {
			if err := r.register(ctx, n); err != nil && ctx.Err() == nil {
				r.log.Warn("this node's addresses are not registered yet", "err", err)
			}
		}
		r.awaitRound(ctx, &n, index)
	}
	return nil
}

// protect passes this node's own addresses to the enforcer, because the kernel must never drop their packets, even before the registry has
// them. ok is false if the addresses can't be read.
func (r *registrar) protect() (n fsm.Node, ok bool) {
	n, err := r.self()
	if err != nil {
		r.log.Error("can't read this node's own addresses", "err", err)
		return n, false
	}
	hops, err := r.addGateways(&n, r.store.View())
	if err != nil {
		r.log.Error("can't read this node's routes", "err", err)
		return n, false
	}
	macs, err := r.gateways.update(hops)
	if err != nil {
		r.log.Warn("can't read the MAC addresses of this node's gateways", "err", err)
	}
	if !slices.Equal(macs, r.enforcer.Local().GatewayMACs) {
		r.enforcer.SetLocal(func(l *enforce.Local) { l.GatewayMACs = macs })
	}
	room := max(0, fsm.MaxNodeAddresses-len(n.MACs))
	n.MACs = sortedUnique(append(n.MACs, macs[:min(len(macs), room)]...), compareMACs)
	if g := localGuards(n); !slices.Equal(g, r.guards) {
		r.guards = g
		r.enforcer.SetLocal(func(l *enforce.Local) { l.Guards = g })
	}
	return n, true
}

func (r *registrar) register(ctx context.Context, n fsm.Node) error {
	view := r.store.View()
	n.IDScopes = r.idScopes(view)
	op := fsm.PutNode{Node: n}
	stored, _ := view.InLogFormat(op).(fsm.PutNode)
	if known, ok := view.Node(n.ID); ok && sameNode(*known, stored.Node) {
		return nil
	}
	res, err := r.propose(ctx, fsm.Command{Actor: "node:" + n.ID, Op: op})
	if err != nil {
		return err
	}
	if res.Err != nil {
		return res.Err
	}
	return nil
}

// self returns this node's entry without its gateways: the addresses of its own interfaces, and the address where others reach it,
// which need not belong to an interface.
func (r *registrar) self() (fsm.Node, error) {
	n := fsm.Node{ID: r.cfg.Node.ID, Name: r.cfg.Node.Name, Version: r.version, Format: fsm.Format}
	n.Generation = r.generation()
	n.Guards = append(n.Guards, configtype.Prefixes(r.cfg.Node.Guards)...)
	n.Address, n.Gossip = r.cfg.Cluster.advertised()
	n.API = r.cfg.advertisedAPI()
	for _, s := range []string{n.Address, n.API} {
		if ap, err := netip.ParseAddrPort(s); err == nil && !ap.Addr().IsLoopback() {
			a := ap.Addr().Unmap()
			n.Guards = append(n.Guards, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil {
		return n, fmt.Errorf("list interfaces: %w", err)
	}
	// One call for all interfaces: the kernel goes through all addresses even if it is asked for those of one interface.
	list, err := netdump.Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return n, fmt.Errorf("list addresses: %w", err)
	}
	addresses := make(map[int][]netlink.Addr)
	for _, a := range list {
		addresses[a.LinkIndex] = append(addresses[a.LinkIndex], a)
	}
	taps := r.taps()
	for _, l := range links {
		if taps[l.Attrs().Name] || l.Type() == "macvtap" { // a macvtap belongs to a guest even if the hypervisor has not reported it yet
			continue
		}
		addrs := addresses[l.Attrs().Index]
		for _, a := range addrs {
			if ip, ok := netip.AddrFromSlice(a.IP); ok && !ip.Unmap().IsLoopback() && !ip.IsLinkLocalUnicast() {
				n.Addresses = append(n.Addresses, ip.Unmap())
			}
		}
		if hw := l.Attrs().HardwareAddr; len(addrs) > 0 && len(hw) == 6 && fsm.MAC(hw) != (fsm.MAC{}) {
			n.MACs = append(n.MACs, fsm.MAC(hw))
		}
	}
	n.Addresses = sortedUnique(n.Addresses, netip.Addr.Compare)
	n.Guards = sortedUnique(n.Guards, netip.Prefix.Compare)
	n.MACs = sortedUnique(n.MACs, compareMACs)
	return n, nil
}

// localGuards returns the prefixes of a node's entry that its own kernel must never block.
func localGuards(n fsm.Node) []netip.Prefix {
	out := slices.Clone(n.Guards)
	for _, a := range slices.Concat(n.Addresses, n.Gateways) {
		out = append(out, netip.PrefixFrom(a, a.BitLen()))
	}
	return sortedUnique(out, netip.Prefix.Compare)
}

func sameNode(a, b fsm.Node) bool {
	return a.Generation == b.Generation && a.Address == b.Address && a.Gossip == b.Gossip && a.API == b.API && a.Name == b.Name &&
		a.Version == b.Version && a.Format == b.Format && slices.Equal(a.IDScopes, b.IDScopes) && slices.Equal(a.Addresses, b.Addresses) &&
		slices.Equal(a.Gateways, b.Gateways) && slices.Equal(a.MACs, b.MACs) && slices.Equal(a.Guards, b.Guards) &&
		slices.Equal(a.AssignableGateways, b.AssignableGateways)
}

func sortedUnique[T comparable](s []T, cmp func(a, b T) int) []T {
	slices.SortFunc(s, cmp)
	return slices.Compact(s)
}

// apiNames returns the names and addresses by which clients may call this node's API.
func (a *Agent) apiNames(r *registrar) ([]string, []netip.Addr) {
	names := []string{a.cfg.Node.ID, a.cfg.Node.Name, "localhost"}
	if hostname, err := os.Hostname(); err == nil {
		names = append(names, machineNames(os.DirFS("/"), hostname)...)
	}
	addrs := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	for _, s := range []string{a.cfg.API.Listen, a.cfg.advertisedAPI()} {
		if ap, err := netip.ParseAddrPort(s); err == nil && !ap.Addr().IsUnspecified() {
			addrs = append(addrs, ap.Addr().Unmap())
		}
	}
	if host, _, err := net.SplitHostPort(a.cfg.API.Advertise); err == nil {
		if _, err := netip.ParseAddr(host); err != nil {
			names = append(names, host)
		}
	}
	if n, err := r.self(); err == nil { // otherwise the certificate is requested without the addresses of the interfaces
		addrs = append(addrs, n.Addresses...)
	}
	return sortedUnique(names, strings.Compare), sortedUnique(addrs, netip.Addr.Compare)
}
