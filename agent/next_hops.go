package agent

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/util/loop"
)

// addGateways fills in the gateways of this node's entry, and returns their hops. A next hop is a gateway unless the hoster has given its
// address to a VM. The next hop of a default route, or of the route to a peer, is always a gateway.
func (r *registrar) addGateways(n *fsm.Node, view *fsm.View) (hops []routes.Hop, err error) {
	summary, err := r.routes.Summary()
	if err != nil {
		return nil, err
	}
	toPeers, err := r.peerHops.lookup(view, n, summary.Version)
	if err != nil {
		return nil, err
	}
	essential := map[netip.Addr]bool{} // has all gateways; one address can be a hop on several interfaces
	for hop, isDefault := range summary.Hops {
		address, needed := hop.Gateway, isDefault || toPeers[hop]
		linkLocal := address.IsLinkLocalUnicast() // VMs have such addresses too, and nobody can block one
		if !address.IsValid() || !needed && (linkLocal || isGuest(view, n.ID, address)) {
			continue
		}
		hops = append(hops, hop)
		if !linkLocal {
			essential[address] = essential[address] || needed
		}
	}
	for address, needed := range essential {
		if needed {
			n.Gateways = append(n.Gateways, address)
		} else {
			n.AssignableGateways = append(n.AssignableGateways, address)
		}
	}
	slices.SortFunc(n.AssignableGateways, netip.Addr.Compare)
	room := max(fsm.MaxNodeAddresses-len(n.Gateways), 0) // with more, the state would refuse the whole entry
	n.AssignableGateways = n.AssignableGateways[:min(len(n.AssignableGateways), room)]
	n.Gateways = append(n.Gateways, n.AssignableGateways...)
	slices.SortFunc(n.Gateways, netip.Addr.Compare)
	return hops, nil
}

// isGuest reports whether the hoster has given a node's next hop to a VM. Hints do not count, because customers may have made them up. Nor
// does a private address that a platform has assigned on another node, where it may belong to another network.
func isGuest(v *fsm.View, node string, a netip.Addr) bool {
	p := netip.PrefixFrom(a, a.BitLen())
	for vm := range v.VMsWithin(p) {
		_, assigned := vm.WithoutReported().Assigned(p)
		if slices.ContainsFunc(vm.OwnAddresses(), p.Overlaps) || assigned && (vm.Node == node || !v.Private(p)) {
			return true
		}
	}
	return false
}

// awaitRound waits for the registrar's next round. That comes early if a VM gets one of the node's gateways after the log index since, so
// that the address can be blocked at once. It also does after a raise to fsm.Floor, before which the entry may not have been able to say
// which gateways are assignable.
func (r *registrar) awaitRound(ctx context.Context, n *fsm.Node, since uint64) {
	if len(n.AssignableGateways) == 0 {
		loop.Sleep(ctx, registrarInterval)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, registrarInterval)
	defer cancel()
	hasGateway := func(p netip.Prefix) bool { return slices.ContainsFunc(n.AssignableGateways, p.Contains) }
	matters := func(e *fsm.Event) bool {
		if e.VM != nil {
			return slices.ContainsFunc(e.VM.HeldAddresses(), hasGateway)
		}
		return e.Type == fsm.EventFleetUpgraded
	}
	for w := r.store.Watch(since); ctx.Err() == nil; {
		if _, events, err := w.Next(ctx); err != nil || slices.ContainsFunc(events, matters) {
			return
		}
	}
}

// peerHops caches the hops through which this node reaches the other members, because each member costs a request to the kernel.
type peerHops struct {
	hops    map[routes.Hop]bool
	peers   []netip.Addr
	version uint64    // of the routes
	expires time.Time // the version does not cover routing rules, or routes that vanish with their interface
}

func (c *peerHops) lookup(view *fsm.View, self *fsm.Node, version uint64) (map[routes.Hop]bool, error) {
	var peers []netip.Addr
	for n := range view.Members() {
		for _, endpoint := range []string{n.Address, n.Gossip} {
			if ap, err := netip.ParseAddrPort(endpoint); err == nil && n.ID != self.ID {
				peers = append(peers, ap.Addr().Unmap())
			}
		}
	}
	peers = slices.Compact(peers)
	if version == c.version && slices.Equal(peers, c.peers) && time.Now().Before(c.expires) {
		return c.hops, nil
	}
	own, _ := netip.ParseAddrPort(self.Gossip) // Toward accepts an invalid address
	hops, err := routes.Toward(own.Addr().Unmap(), peers)
	if err == nil {
		*c = peerHops{hops: hops, peers: peers, version: version, expires: time.Now().Add(time.Minute)}
	}
	return hops, err
}
