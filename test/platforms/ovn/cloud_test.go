package ovn

import (
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/openvswitch"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/platforms"
	"github.com/palisade/palisade/test/rig"
)

const (
	gatewayMAC = "02:00:00:00:00:01" // of the hoster's router on the provider network
	routerMAC  = "fa:16:3e:00:00:01" // of each tenant's router in the tenant's network
)

// cloud is two chassis in different subnets. node-1 is the gateway chassis, so packets of servers on node-2 pass a Geneve tunnel.
type cloud struct {
	*rig.Rig
	ovn      openvswitch.OVN
	switches map[string]openvswitch.Switch // by node
	outside  platforms.Outside
}

func startCloud(t *testing.T) *cloud {
	t.Helper()
	t.Log(command.Must(t, "uname", "-r"), command.Must(t, "ovn-controller", "--version"))
	schemas, err := filepath.Glob(unpackedPattern + "/usr/share/ovn")
	if len(schemas) != 1 {
		t.Fatalf("directories with OVN's schemas: %v, %v", schemas, err)
	}
	c := &cloud{
		Rig: rig.Start(t, rig.Binaries{Dir: "/tmp", Palisade: "/bin/palisade"}, fleet.Options{Nodes: 2, Segments: 2, GuestsPerNode: -1}),
		ovn: openvswitch.StartOVN(t, schemas[0]), switches: map[string]openvswitch.Switch{},
		outside: platforms.Outside{
			Netns: nstest.New(t).Name, Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("2001:db8::1")},
		},
	}
	for _, name := range []string{"node-1", "node-2"} {
		n, _ := c.Node(name)
		c.switches[name] = openvswitch.Start(t, "/run/netns/"+n.Netns)
		c.ovn.AddChassis(c.switches[name], name, n.Addresses[0])
	}
	ip(t, c.netns("node-1"), "link add provider up type veth peer name eth0 address %s netns %s", gatewayMAC, c.outside.Netns)
	ip(t, c.outside.Netns, `link set eth0 up
		addr add 203.0.113.1/24 dev eth0
		addr add 2001:db8::1/64 dev eth0 nodad`)
	c.switches["node-1"].Run("add-br", "br-ex", "--", "add-port", "br-ex", "provider",
		"--", "set", "Open_vSwitch", ".", "external_ids:ovn-bridge-mappings=public:br-ex")
	c.ovn.Run(`ls-add public
		lsp-add public provider
		set Logical_Switch_Port provider type=localnet addresses=unknown options:network_name=public`)
	return c
}

// addTenant makes a network with a stateful security group, and a router. All tenants have the same IPv4 subnet, and a floating address.
// IPv6 is routed.
func (c *cloud) addTenant(t *testing.T, number int) {
	t.Helper()
	c.ovn.Run(fmt.Sprintf(`ls-add net%[1]d
		acl-add net%[1]d from-lport 1002 ip allow-related
		acl-add net%[1]d to-lport 1002 icmp allow-related
		acl-add net%[1]d to-lport 1001 ip drop
		lr-add router%[1]d
		lrp-add router%[1]d inner%[1]d %[2]s 192.168.0.1/24 2001:db8:%[1]d::1/64
		lrp-add router%[1]d outer%[1]d fa:16:3e:00:01:0%[1]d 203.0.113.%[1]d0/24 2001:db8::%[1]d0/64
		lrp-set-gateway-chassis outer%[1]d node-1
		lsp-add net%[1]d to-inner%[1]d
		lsp-add public to-outer%[1]d
		set Logical_Switch_Port to-inner%[1]d type=router addresses=router options:router-port=inner%[1]d
		set Logical_Switch_Port to-outer%[1]d type=router addresses=router options:router-port=outer%[1]d
		lr-nat-add router%[1]d dnat_and_snat 203.0.113.%[1]d1 192.168.0.10`, number, routerMAC))
	ip(t, c.outside.Netns, "route add 2001:db8:%[1]d::/64 via 2001:db8::%[1]d0", number)
}

func (c *cloud) netns(node string) string {
	n, _ := c.Node(node)
	return n.Netns
}

// ip runs lines of ip(8) in a network namespace.
func ip(t *testing.T, netns, format string, args ...any) {
	t.Helper()
	lines := fmt.Sprintf(format, args...)
	cmd := exec.Command("ip", "-n", netns, "-batch", "-")
	cmd.Stdin = strings.NewReader(lines + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", lines, err, out)
	}
}
