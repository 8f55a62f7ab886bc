package wireguard

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

func TestThePeerWithTheLongestPrefixDecrypts(t *testing.T) {
	peer := func(endpoint string, allowed ...string) (p wgtypes.Peer) {
		if endpoint != "" {
			p.Endpoint = &net.UDPAddr{IP: net.ParseIP(endpoint), Port: 51820}
		}
		for _, text := range allowed {
			_, prefix, _ := net.ParseCIDR(text)
			p.AllowedIPs = append(p.AllowedIPs, *prefix)
		}
		return p
	}
	const provider, node, none = "203.0.113.1", "192.0.2.2", "invalid IP"
	peers := []wgtypes.Peer{peer(provider, "0.0.0.0/0"), peer(node, "172.31.0.2/32", "fd00::/64"), peer("", "172.31.0.3/32")}
	for range 2 {
		for to, want := range map[string]string{"172.31.0.2": node, "fd00::2": node, "172.31.0.4": provider, "172.31.0.3": none, "fd01::": none} {
			if got := endpointFor(peers, netip.MustParseAddr(to)); got.String() != want {
				t.Errorf("packets to %s are decrypted at %v, want %s", to, got, want)
			}
		}
		slices.Reverse(peers)
	}
}
