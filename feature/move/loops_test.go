package move

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// The home node's uplink is in the same bridge as the tunnel. No bridge knows the router's MAC address, so all packets for the router are
// flooded to the tunnel.
func TestPacketsOfLinksDoNotEnterALink(t *testing.T) {
	const router, vm, nowhere = "10.9.0.77", "10.9.0.78", "02:00:00:00:00:77"
	b := newBed(t)
	// b.other is a home, too
	b.senders = linkrules.Senders{Addresses: []netip.Addr{b.link.Home.Address, netip.MustParseAddr("10.9.0.3")}, Ports: []uint16{b.link.Port}}
	b.filter(t, linkrules.Room{})
	b.home.IP("addr flush dev eth0")
	b.home.IP("link set eth0 master br0")
	b.home.IP("addr add 10.9.0.1/24 dev br0")
	b.neighbour.IP("addr add 10.9.0.4/24 dev eth0")
	for ns, dev := range map[nstest.NS]string{b.home: "br0", b.other: "eth0", b.neighbour: "eth0"} {
		ns.IP("neigh add " + router + " lladdr " + nowhere + " dev " + dev)
		ns.IP("neigh add " + vm + " lladdr " + linktest.Web.String() + " dev " + dev)
	}
	b.home.IP("link set eth0 type bridge_slave learning off fdb_flush") // so the bridge does not know the away node either
	b.awaitForwarding(t)
	vxlan, wireGuard := []byte{8, 0, 0, 0, 0, 0, 9, 0}, []byte{4, 0, 0, 0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		from    nstest.NS
		to      string
		payload []byte
		want    int
	}{
		"VXLAN of this node":             {b.home, router + ":4789", vxlan, 0},
		"WireGuard of this node":         {b.home, router + ":51820", wireGuard, 0},
		"VXLAN of another home node":     {b.other, router + ":4789", vxlan, 0},
		"WireGuard of another home node": {b.other, router + ":51820", wireGuard, 0},
		"anything for the away node":     {b.home, "10.9.0.2:9", []byte("encrypted"), 0},
		"WireGuard of a node for the VM": {b.home, vm + ":51820", wireGuard, 1},
		// A VM that is nested in the VM has an unknown MAC address too, like the router.
		"DNS of a node":            {b.home, router + ":53", []byte("an answer"), 1},
		"VXLAN of a neighbour":     {b.neighbour, router + ":4789", vxlan, 1},
		"WireGuard of a neighbour": {b.neighbour, router + ":51820", wireGuard, 1},
	} {
		t.Run(name, func(t *testing.T) {
			if n := b.arriving(t, c.from, netip.MustParseAddrPort(c.to), c.payload); n != c.want {
				t.Errorf("%d packets came through the link, want %d", n, c.want)
			}
		})
	}
}

// arriving sends one UDP packet, and returns how often it arrives at the VM's interface.
func (b *bed) arriving(t *testing.T, from nstest.NS, to netip.AddrPort, payload []byte) (received int) {
	t.Helper()
	send := func() error {
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		_, err = conn.Write(payload)
		return errors.Join(err, conn.Close())
	}
	if err := b.vm.Do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, int(ether.BigEndian(unix.ETH_P_IP)))
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(fd) }()
		if err := from.Do(send); err != nil {
			return err
		}
		if !b.pings(t, "-W", "10") { // its answer passes the link after the packet
			return errors.New("the VM does not reach its home segment")
		}
		for packet := make([]byte, 20); ; {
			if _, err := unix.Read(fd, packet); err != nil {
				return nil
			}
			if netip.AddrFrom4([4]byte(packet[16:])) == to.Addr() {
				received++
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	return received
}
