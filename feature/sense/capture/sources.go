package capture

import (
	"net/netip"

	"github.com/palisade/palisade/internal/state/incident"
)

// bySource returns the packets of each source. Addresses of one network count as one source if none of them has a main share, and all
// together have: else an attacker would only need more addresses. The neighbours of an address with a main share stay on their own.
func bySource(packets map[netip.Addr]int, all int) map[string]int {
	isMain := func(n int) bool { return 100*n >= incident.MainShare*all }
	networks := map[netip.Prefix][]netip.Addr{}
	for a := range packets {
		networks[networkOf(a)] = append(networks[networkOf(a)], a)
	}
	sources := map[string]int{}
	for network, addresses := range networks {
		sum, largest := 0, 0
		for _, a := range addresses {
			sum, largest = sum+packets[a], max(largest, packets[a])
		}
		if isMain(sum) && !isMain(largest) {
			sources[narrowest(network, addresses).String()] = sum
			continue
		}
		for _, a := range addresses {
			sources[a.String()] = packets[a]
		}
	}
	return sources
}

func networkOf(a netip.Addr) netip.Prefix {
	if a.Is4() {
		return netip.PrefixFrom(a, incident.SourceBits4).Masked()
	}
	return netip.PrefixFrom(a, incident.SourceBits6).Masked()
}

// narrowest returns the smallest prefix with some IPv4 addresses of a network, because its other addresses may be other people's. An IPv6
// network stays as it is.
func narrowest(network netip.Prefix, addresses []netip.Addr) netip.Prefix {
	if !network.Addr().Is4() {
		return network
	}
	p := netip.PrefixFrom(addresses[0], addresses[0].BitLen())
	for _, a := range addresses {
		for !p.Contains(a) {
			p = netip.PrefixFrom(p.Addr(), p.Bits()-1).Masked()
		}
	}
	return p
}

func singles(addresses []netip.Addr) (prefixes []netip.Prefix) {
	for _, a := range addresses {
		prefixes = append(prefixes, netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()))
	}
	return prefixes
}
