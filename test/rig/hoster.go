package rig

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// Path is a way on which packets of one customer travel, in a fleet with the option Hoster.
type Path struct {
	Name   string
	Guests []string // names of the customer's guests that send or receive the packets
	start  func(f *Flows) []*probe.Flow
}

// Start starts the flows of the path.
func (p Path) Start(f *Flows) []*probe.Flow { return p.start(f) }

// Paths returns all paths of a customer: to the outside, through his private network, to forwarded ports, and to declared addresses.
func (r *Rig) Paths(t testing.TB, owner string) (paths []Path) {
	t.Helper()
	outside4, outside6 := r.Ends(t, fleet.Outside)
	both := func(name string, a, b probe.End, guests ...string) {
		paths = append(paths, Path{name, guests, func(f *Flows) []*probe.Flow {
			return []*probe.Flow{f.One(name, "there", a, b), f.One(name, "back", b, a)}
		}})
	}
	own := slices.DeleteFunc(r.Guests(), func(g fleet.Guest) bool { return g.Owner != owner })
	for i, g := range own {
		at := func(address netip.Addr) probe.End { return probe.End{Netns: g.Netns, Addr: address} }
		if g.Bridge != "" {
			paths = append(paths, r.forwardedPort(t, g))
			continue
		}
		both(g.Name+" in public", outside4, at(netip.MustParseAddr(g.Addresses[0])), g.Name)
		if slices.Contains(g.Declared, fleet.RoutedNetwork4) {
			both("the failover address", outside4, at(netip.MustParseAddr(fleet.FailoverAddress)), g.Name)
			both("the routed /28", outside4, at(netip.MustParsePrefix(fleet.RoutedNetwork4).Addr().Next()), g.Name)
			both("the routed /64", outside6, at(netip.MustParsePrefix(fleet.RoutedNetwork6).Addr().Next()), g.Name)
		}
		if len(g.PrivateNICs) > 0 && i > 0 {
			first := probe.End{Netns: own[0].Netns, Addr: netip.MustParseAddr(own[0].PrivateNICs[0].Address)}
			both(owner+"'s private network", first, at(netip.MustParseAddr(g.PrivateNICs[0].Address)), own[0].Name, g.Name)
		}
	}
	return paths
}

// forwardedPort returns the path from the outside to the echo service of a NAT VPS. Its echoes are counted.
func (r *Rig) forwardedPort(t testing.TB, g fleet.Guest) Path {
	t.Helper()
	outside, _ := r.Ends(t, fleet.Outside)
	node, _ := r.Ends(t, g.Node)
	name := "the port that is forwarded to " + g.Name
	return Path{name, []string{g.Name}, func(f *Flows) []*probe.Flow {
		return []*probe.Flow{f.keep(f.mesh.Echo(f.t.Context(), name, outside, netip.AddrPortFrom(node.Addr, fleet.ForwardedPort), rateUDP))}
	}}
}
