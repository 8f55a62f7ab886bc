package networks

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// addMissing stores the networks that missing returns. They are one entry of the log, so that this node's own are never taken for private.
func addMissing(ctx context.Context, n *feature.Node) error {
	view := n.View()
	self, known := view.Node(n.ID)
	if !known {
		return fmt.Errorf("the state does not have node %s", n.ID)
	}
	at, err := netip.ParseAddrPort(self.Address)
	if err != nil {
		return fmt.Errorf("the address of node %s: %w", n.ID, err)
	}
	own, err := networksBeside(at.Addr().Unmap())
	if err != nil {
		return err
	}
	ops := missing(view, own)
	if len(ops) == 0 {
		return nil
	}
	_, err = n.Commit(ctx, "node:"+n.ID, ops...)
	return err
}

// missing returns the ops that store a node's own networks as shared, and the private ranges as private. Networks that the list has already
// stay as they are, because an admin may have set them.
func missing(view *fsm.View, own []netip.Prefix) (ops []fsm.Op) {
	listed := map[netip.Prefix]bool{}
	for _, n := range view.Networks() {
		listed[n.Prefix] = true
	}
	add := func(n fsm.Network) {
		if !listed[n.Prefix] {
			listed[n.Prefix], ops = true, append(ops, n.Put())
		}
	}
	for _, p := range own {
		if slices.ContainsFunc(addrscope.PrivateRanges(), p.Overlaps) { // all other addresses are shared anyway
			add(fsm.Network{Prefix: p, Shared: true})
		}
	}
	for _, p := range addrscope.PrivateRanges() {
		add(fsm.Network{Prefix: p})
	}
	return ops
}

// networksBeside returns the networks of the interface that has an address. Other nodes reach this one through the interface of its cluster
// address, so its networks are shared. Those of other interfaces need not be: each node can have the same range behind its NAT.
func networksBeside(address netip.Addr) ([]netip.Prefix, error) {
	list, err := netdump.Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	byLink, link := map[int][]netip.Prefix{}, 0
	for _, a := range list {
		ip, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		p := netip.PrefixFrom(ip.Unmap(), bits)
		if p.Addr() == address {
			link = a.LinkIndex
		}
		if p.IsValid() && !p.IsSingleIP() {
			byLink[a.LinkIndex] = append(byLink[a.LinkIndex], p.Masked())
		}
	}
	return byLink[link], nil
}
