package wireguard

import (
	"net/netip"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// EndpointFor returns the endpoint of the peer to which the named WireGuard interface sends a destination. The result is invalid if the
// interface can't be read, or has no such peer, or the peer has no endpoint yet.
func EndpointFor(name string, to netip.Addr) netip.Addr {
	c, err := wgctrl.New()
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = c.Close() }()
	device, err := c.Device(name)
	if err != nil {
		return netip.Addr{}
	}
	return endpointFor(device.Peers, to)
}

// endpointFor chooses the peer as WireGuard does: by the longest of the allowed prefixes that has the destination.
func endpointFor(peers []wgtypes.Peer, to netip.Addr) (endpoint netip.Addr) {
	longest := -1
	for i := range peers {
		for _, allowed := range peers[i].AllowedIPs {
			if bits, _ := allowed.Mask.Size(); bits > longest && allowed.Contains(to.AsSlice()) {
				longest, endpoint = bits, peers[i].Endpoint.AddrPort().Addr().Unmap().WithZone("")
			}
		}
	}
	return endpoint
}
