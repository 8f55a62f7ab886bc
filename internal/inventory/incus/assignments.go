package incus

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// addressBook has what is known about addresses outside of the instances' configuration. It is immutable.
type addressBook struct {
	networks networks
	leases   leases
	onLink   map[string][]netip.Prefix // this node's IPv6 /64 networks, by the name of the interface
	problem  string                    // why it is incomplete
}

// assign sets the assignments of an instance.
func (b *addressBook) assign(in *instance) {
	in.assignments, in.addressError = nil, b.problem
	if in.registered != nil {
		in.addressError = "the daemon can't read the instance " + in.Name
	}
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		if d := in.Devices[name]; d.Type == "nic" {
			mac, _ := fsm.ParseMAC(cmp.Or(d.MAC, in.Config["volatile."+name+".hwaddr"])) // instance.nics reports an invalid one
			in.assignments = append(in.assignments, b.ofNIC(in.Project, d, mac)...)
		}
	}
}

func (b *addressBook) ofNIC(project string, d device, mac fsm.MAC) (list []fsm.Assignment) {
	key, configured := b.networks.keyOf(project, d), addressesIn(d.IPv4+","+d.IPv6)
	n, managed := b.networks[key]
	var held []netip.Prefix // the addresses within the network that the guest can't choose
	holds := func(a netip.Addr) bool {
		return slices.Contains(configured, a) || slices.ContainsFunc(held, func(p netip.Prefix) bool { return p.Contains(a) })
	}
	add := func(use fsm.AddressUse, prefixes ...netip.Prefix) {
		for _, p := range prefixes {
			list = append(list, fsm.Assignment{Prefix: p, Use: use})
		}
	}

	held = prefixesIn(d.IPv4Routes + "," + d.IPv6Routes)
	if n.SLAAC.IsValid() && mac != (fsm.MAC{}) {
		held = append(held, slaacAddress(n.SLAAC, mac))
	}
	for _, l := range b.leases[key][mac] { // static ones come first
		switch {
		case holds(l.Address):
		case l.Static:
			held = append(held, single(l.Address))
		default:
			add(fsm.UseAllowed, single(l.Address))
		}
	}
	switch {
	case n.Bridge, d.Network == "":
		add(fsm.UseOnNIC, held...)
	case managed || b.problem == "": // a tenant can give an OVN network any range
		add(fsm.UseAllowed, held...)
	}
	add(fsm.UseOnNIC, prefixesIn(d.IPv4ExternalRoutes+","+d.IPv6ExternalRoutes)...)
	for _, f := range n.Forwards {
		if holds(f.Target) {
			add(fsm.UseTranslated, single(f.Listen))
		}
	}
	if !managed && d.NICType == "bridged" && mac != (fsm.MAC{}) {
		for _, p := range b.onLink[d.Parent] { // it is not known whether a router advertises the prefix
			add(fsm.UseAllowed, slaacAddress(p, mac))
		}
	}
	return list
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// prefixesIn reads a list with commas, which the daemon has validated.
func prefixesIn(list string) (prefixes []netip.Prefix) {
	for word := range strings.SplitSeq(list, ",") {
		if p, err := netip.ParsePrefix(strings.TrimSpace(word)); err == nil {
			prefixes = append(prefixes, p.Masked())
		}
	}
	return prefixes
}

// slaacAddress returns the address that an interface derives from its MAC address in a /64 (RFC 4291, appendix A).
func slaacAddress(p netip.Prefix, mac fsm.MAC) netip.Prefix {
	address := p.Addr().As16()
	copy(address[8:], []byte{mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
	return single(netip.AddrFrom16(address))
}
