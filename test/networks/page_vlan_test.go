package networks

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// tryVLANAwareBridge redirects a VM in VLAN 100 of a bridge that is not in that VLAN itself, as in Proxmox VE. The router is the visitor.
// The VM has no addresses configured, so the node must also answer ARP and neighbour discovery for it.
func (s *pageSite) tryVLANAwareBridge(t *testing.T) {
	t.Helper()
	n, _ := s.Node("node-1")
	router, guest := nstest.New(t).Name, nstest.New(t).Name
	ip(t, n.Netns, "link add vmbr0 address 02:00:00:00:04:01 up type bridge vlan_filtering 1",
		"link add trunk up master vmbr0 type veth peer name eth0 netns "+router,
		"link add tap100i0 up master vmbr0 type veth peer name eth0 netns "+guest,
		"link add tap101i0 up master vmbr0 type veth peer name eth1 netns "+guest,
		"addr add 198.18.4.2/24 dev vmbr0", "addr add 2001:db8:4::2/64 dev vmbr0 nodad",
		"route add 198.18.100.0/24 via 198.18.4.1", "route add 2001:db8:100::/64 via 2001:db8:4::1")
	batch(t, "bridge", n.Netns, "vlan add dev trunk vid 2-200", "vlan add dev vmbr0 vid 200 self", // an admin's membership
		"vlan del dev tap100i0 vid 1", "vlan add dev tap100i0 vid 100 pvid untagged", "vlan add dev tap101i0 vid 200 pvid untagged")
	ip(t, router, "link set eth0 up", "addr add 198.18.4.1/24 dev eth0", "addr add 2001:db8:4::1/64 dev eth0 nodad",
		"link add link eth0 name guests up type vlan id 100",
		"addr add 198.18.100.1/24 dev guests", "addr add 2001:db8:100::1/64 dev guests nodad")
	vm := `{"id":"tagged","phase":"running",
		"nics":[{"mac":"52:54:00:00:64:05","tap":"tap100i0","addresses":["198.18.100.5","2001:db8:100::5"]}]}`
	if err := os.WriteFile(filepath.Join(n.Dir, "vms.d", "tagged.json"), []byte(vm), 0o600); err != nil {
		t.Fatal(err)
	}
	s.redirect(t, "tagged")
	visitor := testnet.OpenNamespace(t, router)
	for _, to := range []string{"198.18.100.5", "2001:db8:100::5"} {
		eventually(t, "a visitor gets the page of the tagged VM at "+to, func() error { return visit(visitor, netip.MustParseAddr(to)) })
	}
	eventually(t, "HTTPS is refused", func() error { return errorIf(!refuses(visitor, "198.18.100.5:443"), "it is not") })

	const closedPort = "198.18.4.2:9"
	eventually(t, "the node answers untagged packets", func() error { return errorIf(!refuses(visitor, closedPort), "it does not") })
	ip(t, router, "route add 198.18.4.2 dev guests", "neigh replace 198.18.4.2 lladdr 02:00:00:00:04:01 dev guests")
	if refuses(visitor, closedPort) {
		t.Error("the node itself can be reached from the guests' VLAN")
	}

	ip(t, n.Netns, "link del tap100i0", "link del tap101i0")
	eventually(t, "the bridge is as the admin has configured it", func() error {
		filters := in(t, n.Netns, "tc", "filter", "show", "dev", "vmbr0", "ingress")
		vlans := in(t, n.Netns, "bridge", "vlan", "show", "dev", "vmbr0")
		return errorIf(strings.Contains(filters, "palisade") || strings.Contains(vlans, "100") || !strings.Contains(vlans, "200"),
			fmt.Sprintln(filters, vlans))
	})
	ip(t, n.Netns, "link del vmbr0")
}

// refuses reports whether a connection is answered with a reset.
func refuses(from testnet.Namespace, address string) (refused bool) {
	from.Do(func() error {
		c, err := net.DialTimeout("tcp", address, 2*time.Second)
		if err == nil {
			_ = c.Close()
		}
		refused = errors.Is(err, syscall.ECONNREFUSED)
		return nil
	})
	return refused
}
