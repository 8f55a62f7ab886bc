package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// PrivateNIC is a further NIC of a light guest, on a private bridge of its customer.
type PrivateNIC struct {
	Bridge  string `json:"bridge"`
	Tap     string `json:"tap"`
	MAC     string `json:"mac"`
	Address string `json:"address"` // in a /24
}

// Addresses and ports in a fleet with the option Hoster.
const (
	// FailoverAddress is declared for carol-active and carol-standby. The first of them uses it.
	FailoverAddress = "203.0.113.200"
	// RoutedNetwork4 is routed to carol-active, which uses its first host address.
	RoutedNetwork4 = "203.0.113.16/28"
	// RoutedNetwork6 is the same for IPv6.
	RoutedNetwork6 = "2001:db8:28::/64"
	// ForwardedPort is the UDP and TCP port that each node with a NAT VPS forwards to the guest's echo service.
	ForwardedPort = 20007
)

const (
	hosterNodes = 3
	natBridge   = "nat0"
)

// hosterGuests returns the guests of a hoster, whose customers use the same addresses, numbers and names. DESIGN.md has a table of them.
func hosterGuests(prefix string, public subnet) []Guest {
	nat := []string{"172.16.0.2", "fd00:16::2"}
	guests := []Guest{
		{VM: "142", Name: "alice-web", Owner: "alice", Node: "node-1", PrivateNICs: []PrivateNIC{{Bridge: "alice0", Address: "192.168.0.10"}}},
		{VM: "vm102", Name: "alice-db", Owner: "alice", Node: "node-1",
			PrivateNICs: []PrivateNIC{{Bridge: "alice0", Address: "192.168.0.20"}}},
		{VM: "443", Name: "bob-web", Owner: "bob", Node: "node-1", PrivateNICs: []PrivateNIC{{Bridge: "bob0", Address: "192.168.0.10"}}},
		{VM: "vm104", Name: "bob-db", Owner: "bob", Node: "node-2",
			PrivateNICs: []PrivateNIC{{Bridge: "bob0", Address: "192.168.0.20"}}},
		{VM: "vm105", Name: "carol-active", Owner: "carol", Node: "node-2", Declared: []string{FailoverAddress, RoutedNetwork4, RoutedNetwork6}},
		{VM: "vm106", Name: "carol-standby", Owner: "carol", Node: "node-3", Declared: []string{FailoverAddress}},
		{VM: "vm107", Name: "nat-a", Owner: "142", Node: "node-2", Bridge: natBridge, Addresses: nat},
		{VM: "vm108", Name: "nat-b", Owner: "dave", Node: "node-3", Bridge: natBridge, Addresses: nat},
		{VM: "vm109", Name: public.guest(1)[0].String(), Owner: "erin", Node: "node-3", DHCP: true},
	}
	for i := range guests {
		g, k := &guests[i], i+1
		g.Netns, g.Tap, g.MAC = fmt.Sprintf("%s-g-vm%d", prefix, 100+k), fmt.Sprintf("tap%di0", 100+k), guestMAC(k)
		if g.Bridge == "" {
			for _, a := range public.guest(k) {
				g.Addresses = append(g.Addresses, a.String())
			}
		}
		for j := range g.PrivateNICs {
			g.PrivateNICs[j].Tap, g.PrivateNICs[j].MAC = fmt.Sprintf("tap%di%d", 100+k, j+1), guestMAC((j+1)<<8|k)
		}
	}
	return guests
}

// connectHoster sets up the guests' further networks: private bridges, NAT, DHCP, and failover and routed addresses.
func (f *Fleet) connectHoster(ctx context.Context) error {
	s := f.snapshot()
	for _, g := range s.VMs {
		n := *s.node(g.Node)
		var err error
		switch {
		case len(g.PrivateNICs) > 0:
			err = addPrivateNICs(ctx, g, n)
		case g.Bridge != "":
			err = putBehindNAT(ctx, g, n)
		case g.DHCP:
			err = f.leaseAddress(ctx, g)
		case slices.Contains(g.Declared, RoutedNetwork4):
			err = routeNetworks(ctx, g, s.outside())
		}
		if err != nil {
			return fmt.Errorf("the networks of %s: %w", g.Name, err)
		}
	}
	for _, n := range s.Nodes {
		_ = setBridgeNetfilter(ctx, n.Netns, 0) // without the module it is off already
	}
	first, second := s.Nodes[0].Netns, s.Nodes[1].Netns
	return errors.Join(
		ip(ctx, first, "link add bob-link type veth peer name bob-link netns "+second, "link set bob-link master bob0 up"),
		ip(ctx, second, "link set bob-link master bob0 up"),
		actLikeDocker(ctx, second))
}

// registerHoster does what a hoster's panel does through the API: it sets owners and declares addresses.
func (f *Fleet) registerHoster(ctx context.Context) error {
	for _, g := range f.Guests() {
		body := map[string]any{"owner": g.Owner, "addresses": append([]string{}, g.Declared...)}
		if err := f.Call(ctx, g.Node, http.MethodPut, "/v1/vms/"+g.VM, body, nil); err != nil {
			return err
		}
	}
	return Until(ctx, readyLimit, 20*time.Millisecond, func() error {
		var networks struct{ Items []any }
		if err := f.Call(ctx, "node-1", http.MethodGet, "/v1/networks", nil, &networks); err != nil || len(networks.Items) > 0 {
			return err
		}
		return errors.New("the fleet does not know its private networks")
	})
}

// shareRouted tells the fleet that the network of routed guests is shared. No node has an address in it, so the fleet can't detect that.
func (f *Fleet) shareRouted(ctx context.Context) error {
	first := f.snapshot().Subnet.routed().addrs(0, 0, 0, 0)
	for _, p := range []netip.Prefix{netip.PrefixFrom(first[0], 16), netip.PrefixFrom(first[1], 64)} {
		if err := f.Call(ctx, "node-1", http.MethodPost, "/v1/networks", map[string]any{"prefix": p, "shared": true}, nil); err != nil {
			return err
		}
	}
	return nil
}
