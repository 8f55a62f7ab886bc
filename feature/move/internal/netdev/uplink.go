package netdev

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/util/loop"
)

// learned reports whether a routing daemon made a route that it has learned from other routers.
func learned(r *routes.Route) bool {
	switch r.Protocol {
	case unix.RTPROT_ZEBRA, unix.RTPROT_BIRD, unix.RTPROT_BABEL, unix.RTPROT_BGP, unix.RTPROT_ISIS, unix.RTPROT_OSPF, unix.RTPROT_RIP,
		unix.RTPROT_EIGRP:
		return true
	}
	return false
}

// Uplink returns the index of the interface of the default route, 0 if there is none. daemon is true if a routing daemon exchanges routes
// with other routers. Then the other routers learn from a VM's new node where the VM is.
func (k Kernel) Uplink() (index int, daemon bool, err error) {
	var bits int // of the best route's addresses
	var metric uint32
	err = routes.Each(routes.Filter{Table: unix.RT_TABLE_MAIN}, func(r *routes.Route) bool {
		daemon = learned(r)
		isDefault := r.Type == unix.RTN_UNICAST && r.To.Bits() == 0 && len(r.Hops) > 0
		if isDefault && (index == 0 || r.To.Addr().BitLen() == bits && r.Metric < metric) { // IPv4 comes first, and wins
			index, bits, metric = r.Hops[0].Link, r.To.Addr().BitLen(), r.Metric
		}
		return !daemon // stop at the first route of a routing daemon: there may be a million more
	})
	if err != nil {
		return 0, false, fmt.Errorf("routes of this node: %w", err)
	}
	return index, daemon, nil
}

// DefaultGateway returns the gateway of the default route for IPv4, and the index of its interface. The index is 0 if there is none.
func (k Kernel) DefaultGateway() (gateway netip.Addr, index int) {
	routes, err := k.RouteGet(net.IPv4(240, 0, 0, 1)) // a reserved address, which only the default route covers
	if err != nil || len(routes) == 0 || routes[0].Gw == nil {
		return gateway, 0
	}
	gateway, _ = netip.AddrFromSlice(routes[0].Gw)
	return gateway.Unmap(), routes[0].LinkIndex
}

// Addresses returns the IPv4 addresses of an interface.
func (k Kernel) Addresses(name string) (own []netip.Prefix, err error) {
	link, err := k.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	addresses, err := k.AddrList(link, netlink.FAMILY_V4)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("addresses of %s: %w", name, err)
	}
	for _, a := range addresses {
		own = append(own, prefixOf(a.IPNet))
	}
	return own, nil
}

// Router is the router through which the packets of second addresses come and go.
type Router struct {
	Bridge string // the node's bridge that leads to the router
	MAC    fsm.MAC
}

// Router returns the router of this node's default route.
func (k Kernel) Router() (Router, error) {
	gateway, index := k.DefaultGateway()
	if index == 0 {
		return Router{}, errors.New("this node has no default route for IPv4")
	}
	link, err := k.LinkByIndex(index)
	if err != nil {
		return Router{}, err
	}
	if link.Type() != "bridge" {
		return Router{}, fmt.Errorf("the default route leads through %s, which is not a bridge", link.Attrs().Name)
	}
	near, err := k.NeighList(index, netlink.FAMILY_V4)
	if err != nil {
		return Router{}, err
	}
	for _, n := range near {
		if n.IP.Equal(gateway.AsSlice()) && len(n.HardwareAddr) == len(fsm.MAC{}) {
			return Router{link.Attrs().Name, fsm.MAC(n.HardwareAddr)}, nil
		}
	}
	return Router{}, fmt.Errorf("the router %v does not answer", gateway)
}

// loadTime is how long a node measures the traffic of its uplink.
const loadTime = 500 * time.Millisecond

// Load returns the load of the busiest of these NICs, in percent of its speed. It counts the direction with more traffic. NICs whose
// speed is unknown do not count.
func (k Kernel) Load(ctx context.Context, nics []string) (percent int, err error) {
	before, speeds := map[string]*netlink.LinkStatistics{}, map[string]float64{} // speeds in Mbit/s
	for _, name := range nics {
		text, _ := os.ReadFile(filepath.Join("/sys/class/net", name, "speed")) // virtual NICs have none
		if speeds[name], err = strconv.ParseFloat(string(bytes.TrimSpace(text)), 64); err != nil || speeds[name] <= 0 {
			continue
		}
		if before[name], err = k.Statistics(name); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	if len(before) == 0 || !loop.Sleep(ctx, loadTime) {
		return 0, ctx.Err()
	}
	for name, old := range before {
		now, err := k.Statistics(name)
		if err != nil {
			return 0, err
		}
		bits := 8 * float64(max(now.RxBytes-old.RxBytes, now.TxBytes-old.TxBytes)) / time.Since(began).Seconds()
		percent = max(percent, int(100*bits/(speeds[name]*1e6)))
	}
	return percent, nil
}

// Statistics returns the counters of an interface.
func (k Kernel) Statistics(name string) (*netlink.LinkStatistics, error) {
	link, err := k.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	if link.Attrs().Statistics == nil {
		return nil, fmt.Errorf("interface %s has no counters", name)
	}
	return link.Attrs().Statistics, nil
}
