package count

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// TestPrivateTraffic compares the eBPF programs with package addrscope, before and after a change of the networks. The frames only cross
// the test's bridge, whose guests have no addresses.
func TestPrivateTraffic(t *testing.T) { eachHook(t, testPrivateTraffic) }

func testPrivateTraffic(t *testing.T, by method) {
	n := newNode(t)
	m := n.host.openBy(by)
	m.attach(n.a.tap, n.b.tap)
	all := []fsm.Network{
		{Prefix: netip.MustParsePrefix("fd00::100/120"), Shared: true}, {Prefix: netip.MustParsePrefix("10.1.0.0/16"), Shared: true},
		{Prefix: netip.MustParsePrefix("172.16.0.0/12")}, {Prefix: netip.MustParsePrefix("10.0.0.0/8")},
		{Prefix: netip.MustParsePrefix("fc00::/7")},
	}
	for _, networks := range [][]fsm.Network{all, all[3:]} {
		n.host.asAgent(func() error { return m.SetNetworks(networks) })
		for etherType, addresses := range map[int][]string{
			unix.ETH_P_IP:   {"10.0.0.1", "10.1.0.1", "172.31.0.1", "172.32.0.1", "203.0.113.1", "169.254.7.7", "239.1.1.1"},
			unix.ETH_P_IPV6: {"fd00::1", "fd00::101", "fc00::1", "a00::1", "2001:db8::1", "fe80::1", "ff05::1"},
		} {
			for _, from := range addresses {
				for _, to := range addresses {
					before := m.read()
					n.a.send(frame(etherType, datagram(from, to)))
					n.b.wait(1)
					after := m.read()
					for d, got := range map[fsm.Direction][2]Direction{
						fsm.Out: {before[n.a.tap].Out, after[n.a.tap].Out}, fsm.In: {before[n.b.tap].In, after[n.b.tap].In},
					} {
						var public uint64
						if addrscope.New(networks).Public(netip.MustParseAddr(from), netip.MustParseAddr(to), d) {
							public = 1
						}
						added, private := since(got[1], got[0]), got[1].PrivatePackets-got[0].PrivatePackets
						if added.Packets != 1 || added.UDP != public || added.Remotes != public || private != 1-public {
							t.Errorf("%s to %s, %s: want %d public packets, got %d private ones and %+v", from, to, d, public, private, added)
						}
					}
				}
			}
		}
	}
}
