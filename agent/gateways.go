package agent

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/linux/routes"
)

const (
	macsPerGateway  = 4 // routers can take turns with one IP address, and each change of a node's entry is a log entry
	resolveInterval = time.Minute
	resolveWait     = 20 * time.Millisecond
)

// gatewayMACs remembers the MAC addresses of this node's gateways, because the kernel forgets neighbours that it does not talk to. It is
// not safe for concurrent use.
type gatewayMACs struct {
	known    map[routes.Hop][]fsm.MAC // the newest first
	resolved time.Time                // when the kernel was last asked to resolve gateways
}

// update returns the MAC addresses of the given gateways, sorted. With an error, it returns those that were known before.
func (g *gatewayMACs) update(hops []routes.Hop) ([]fsm.MAC, error) {
	known, due := make(map[routes.Hop][]fsm.MAC, len(hops)), time.Since(g.resolved) >= resolveInterval
	for _, hop := range hops {
		macs, seen := g.known[hop]
		known[hop], due = macs, due || !seen
	}
	g.known = known
	missing, err := g.read()
	if len(missing) > 0 && due { // a gateway may carry only the VMs' traffic
		g.resolved = time.Now()
		for hop := range missing {
			// NTF_USE starts ARP or neighbour discovery, as a packet to the gateway would. After a failure, the next round tries again.
			_ = netlink.NeighSet(&netlink.Neigh{LinkIndex: hop.Link, IP: hop.Gateway.AsSlice(), Flags: netlink.NTF_USE})
		}
		time.Sleep(resolveWait)
		_, err = g.read()
	}
	return sortedUnique(slices.Concat(slices.Collect(maps.Values(g.known))...), compareMACs), err
}

// read learns from the kernel's neighbour table, and returns the gateways that have no valid entry there.
func (g *gatewayMACs) read() (missing map[routes.Hop][]fsm.MAC, err error) {
	if len(g.known) == 0 {
		return nil, nil
	}
	neighbours, err := netdump.Whole(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list neighbours: %w", err)
	}
	missing = maps.Clone(g.known)
	for _, n := range neighbours {
		address, _ := netip.AddrFromSlice(n.IP)
		hop := routes.Hop{Link: n.LinkIndex, Gateway: address.Unmap()}
		macs, isGateway := g.known[hop]
		if !isGateway || n.State == netlink.NUD_NONE || n.State&(netlink.NUD_INCOMPLETE|netlink.NUD_FAILED) != 0 {
			continue
		}
		delete(missing, hop)
		if len(n.HardwareAddr) == len(fsm.MAC{}) && !slices.Contains(macs, fsm.MAC(n.HardwareAddr)) {
			g.known[hop] = append([]fsm.MAC{fsm.MAC(n.HardwareAddr)}, macs[:min(len(macs), macsPerGateway-1)]...)
		}
	}
	return missing, nil
}

func compareMACs(a, b fsm.MAC) int { return slices.Compare(a[:], b[:]) }
