package capture

import (
	"fmt"
	"maps"
	"net/netip"
	"testing"
)

func TestSmallSourcesOfOneNetworkCountTogether(t *testing.T) {
	packets := map[netip.Addr]int{netip.MustParseAddr("203.0.113.1"): 300, netip.MustParseAddr("203.0.113.2"): 20}
	for i := range 16 {
		packets[netip.MustParseAddr(fmt.Sprintf("2001:db8:0:7:%x::1", i))] = 25
		packets[netip.MustParseAddr(fmt.Sprintf("192.0.2.%d", 32+i))] = 15
	}
	want := map[string]int{"2001:db8:0:7::/64": 400, "192.0.2.32/28": 240, "203.0.113.1": 300, "203.0.113.2": 20}
	if got := bySource(packets, 960); !maps.Equal(got, want) {
		t.Errorf("the sources are %v, want %v", got, want)
	}
}

func TestANetworkIsProvenByItsAddressesTogether(t *testing.T) {
	p := newProof()
	for i := range 16 {
		a := netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i))
		p.all[a], p.proven[a] = 100, 90
	}
	if !p.holds(netip.MustParsePrefix("2001:db8::/64"), 1000) || p.holds(netip.MustParsePrefix("2001:db8::1/128"), 1000) {
		t.Error("the network has sent 1440 requests, and each address 90")
	}
}
