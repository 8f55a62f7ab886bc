package networks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/test/rig"
)

const zebraConfig = `ip nht resolve-via-default
vrf tenant
 vni 4000
exit-vrf
`

// borderConfig makes the site's router the route reflector, and the way out of the VRF.
const borderConfig = `router bgp 65000
 bgp router-id VTEP
 no bgp default ipv4-unicast
 neighbor nodes peer-group
 neighbor nodes remote-as 65000
 bgp listen range 10.0.0.0/8 peer-group nodes
 address-family l2vpn evpn
  neighbor nodes activate
  neighbor nodes route-reflector-client
  advertise-all-vni
 exit-address-family
router bgp 65000 vrf tenant
 bgp router-id VTEP
 address-family l2vpn evpn
  default-originate ipv4
  default-originate ipv6
 exit-address-family
`

// leafConfig accepts the customer's sessions at the anycast gateway, and announces their prefixes and the VMs' subnet.
const leafConfig = `router bgp 65000
 bgp router-id VTEP
 no bgp default ipv4-unicast
 neighbor ` + routerA + ` remote-as 65000
 neighbor ` + routerA + ` timers connect 2
 address-family l2vpn evpn
  neighbor ` + routerA + ` activate
  advertise-all-vni
 exit-address-family
router bgp 65000 vrf tenant
 bgp router-id VTEP
 no bgp ebgp-requires-policy
 no bgp default ipv4-unicast
 neighbor 203.0.113.21 remote-as 65100
 neighbor 203.0.113.21 passive
 neighbor 2001:db8:1::21 remote-as 65100
 neighbor 2001:db8:1::21 passive
 address-family ipv4 unicast
  neighbor 203.0.113.21 activate
  redistribute connected
 exit-address-family
 address-family ipv6 unicast
  neighbor 2001:db8:1::21 activate
  redistribute connected
 exit-address-family
 address-family l2vpn evpn
  advertise ipv4 unicast
  advertise ipv6 unicast
 exit-address-family
`

// customerConfig is for BIRD in the customer's VM.
const customerConfig = `router id 203.0.113.21;
log stderr all;
protocol device {}
protocol static { ipv4; route 198.51.100.0/29 blackhole; }
protocol static { ipv6; route 2001:db8:f021::/48 blackhole; }
template bgp hoster { local as 65100; hold time 15;
  connect delay time 1; connect retry time 2; error wait time 1, 2; graceful restart off; }
protocol bgp from hoster { neighbor 203.0.113.1 as 65000; ipv4 { import none; export all; }; }
protocol bgp from hoster { neighbor 2001:db8:1::1 as 65000; ipv6 { import none; export all; }; }
`

// fabric is an EVPN with symmetric routing in the VRF "tenant". Its two nodes are in different subnets, and have the same gateway
// addresses on their bridge "vnet". It exists only in Debian's kernel, whose files end with it.
type fabric struct {
	*site
	visitor endpoint // behind the router
}

// endpoint is a host with an IPv4 and an IPv6 address.
type endpoint struct {
	ns        testnet.Namespace
	addresses [2]string
}

func newFabric(t *testing.T) *fabric {
	t.Helper()
	r := rig.Start(t, rig.Binaries{Dir: "/tmp", Palisade: binary(t)}, fleet.Options{Nodes: 2, Segments: 2, GuestsPerNode: -1})
	f := &fabric{site: &site{Fleet: r.Fleet, router: r.Prefix + "-r0"}}
	in(t, f.router, "sh", "-c", "mkdir -p /var/tmp /var/run/frr; chmod 755 /; chmod 777 /var/tmp /var/run/frr") // FRR drops root's rights

	visitor := nstest.New(t).Name
	f.visitor = endpoint{testnet.OpenNamespace(t, visitor), [2]string{"192.0.2.9", "2001:db8:ffff::9"}}
	in(t, f.router, "nft", "delete table inet strict") // this reverse path filter does not know VRFs
	addVRF(t, f.router, routerA, 9)
	ip(t, f.router, "link add internet up master tenant type veth peer name eth0 netns "+visitor,
		"addr add 192.0.2.1/24 dev internet", "addr add 2001:db8:ffff::1/64 dev internet nodad")
	ip(t, visitor, "link set eth0 up", "addr add 192.0.2.9/24 dev eth0", "addr add 2001:db8:ffff::9/64 dev eth0 nodad",
		"route add default via 192.0.2.1", "route add default via 2001:db8:ffff::1")
	startFRR(t, f.router, routerA, borderConfig)

	for i, n := range f.Nodes() {
		addVRF(t, n.Netns, n.Addresses[0], i)
		ip(t, n.Netns, "link add vnet address 02:00:00:00:aa:01 up master tenant type bridge mcast_snooping 0",
			"addr add 203.0.113.1/26 dev vnet", "addr add 2001:db8:1::1/64 dev vnet nodad", vxlan("vnet", 100, n.Addresses[0]))
		startFRR(t, n.Netns, n.Addresses[0], leafConfig)
	}
	return f
}

func addVRF(t *testing.T, ns, vtep string, number int) {
	t.Helper()
	in(t, ns, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0")
	ip(t, ns, "link add tenant up type vrf table 1001",
		fmt.Sprintf("link add transit address 02:00:00:00:bb:%02d up master tenant type bridge", number), vxlan("transit", 4000, vtep))
}

// vxlan returns the lines that connect a bridge to a VNI.
func vxlan(bridge string, vni int, vtep string) string {
	return fmt.Sprintf(`link add vni%[2]d master %[1]s type vxlan id %[2]d local %[3]s dstport 4789 nolearning
		link set vni%[2]d type bridge_slave neigh_suppress on learning off
		link set vni%[2]d addrgenmode none up`, bridge, vni, vtep)
}

func startFRR(t *testing.T, ns, vtep, bgpConfig string) {
	t.Helper()
	dir := "/var/tmp/" + ns
	in(t, ns, "mkdir", "-m", "777", dir)
	start := func(name, config string) {
		daemon(t, ns, config, name, "--vty_socket", dir, "-z", dir+"/zebra.api", "-i", dir+"/"+name+".pid", "-P", "0", "--log", "stdout", "-f")
	}
	start("zebra", zebraConfig)
	eventually(t, "zebra runs", func() error { _, err := os.Stat(dir + "/zebra.api"); return err })
	start("bgpd", strings.ReplaceAll(bgpConfig, "VTEP", vtep))
}

// daemon runs a command until the test ends. It appends the path of a file with the config to the arguments.
func daemon(t *testing.T, ns, config string, command ...string) {
	t.Helper()
	path := filepath.Join("/var/tmp", ns+"-"+command[0]+".conf")
	if err := os.WriteFile(path, []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	cmd := exec.CommandContext(t.Context(), "ip", append(append([]string{"netns", "exec", ns}, command...), path)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("%s in %s:\n%s", command[0], ns, &out)
		}
	})
}

// startVM starts a VM in the subnet of the anycast gateway.
func (f *fabric) startVM(t *testing.T, host int, node string) (*vm, endpoint) {
	t.Helper()
	v, ipv6 := f.newVM(t, fmt.Sprintf("203.0.113.%d/26", host), "203.0.113.1", f.into("vnet")), fmt.Sprint("2001:db8:1::", host)
	ip(t, v.ns, "addr add "+ipv6+"/64 dev eth0 nodad", "route add default via 2001:db8:1::1")
	v.start(t, node)
	return v, endpoint{testnet.OpenNamespace(t, v.ns), [2]string{v.address, ipv6}}
}

// describe returns the routes and neighbours of the VRF on all machines.
func (f *fabric) describe(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, ns := range []string{f.router, f.ns("node-1"), f.ns("node-2")} {
		fmt.Fprintln(&all, ns)
		for _, what := range []string{"-4 route", "-6 route", "neigh"} {
			all.WriteString(in(t, ns, strings.Fields("ip "+what+" show vrf tenant")...))
		}
	}
	return all.String()
}
