package networks

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// narrowMTU is the MTU of a path that drops larger packets of tunnels without a message.
const narrowMTU = 1440

// path has the addresses of node-1 and node-2 for tunnels, and their routers.
type path struct {
	family           string // as nft calls it
	address, gateway map[string]string
}

var (
	overIPv4 = path{"ip", map[string]string{"node-1": "10.90.0.1", "node-2": "10.92.0.2"},
		map[string]string{"node-1": routerA, "node-2": routerB}}
	overIPv6 = path{"ip6", map[string]string{"node-1": "fd90::1", "node-2": "fd92::2"},
		map[string]string{"node-1": "fd90::fffe", "node-2": "fd92::fffe"}}
)

// twoSubnets returns a site with one node in each subnet.
func twoSubnets(t *testing.T, encrypted bool) (*site, *rig.Rig) {
	t.Helper()
	dir, err := os.MkdirTemp("", "site") //nolint:usetesting // the paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	r := rig.Start(t, rig.Binaries{Dir: dir, Palisade: binary(t)},
		fleet.Options{Nodes: 2, Segments: 2, GuestsPerNode: -1, NoClearText: encrypted})
	return &site{Fleet: r.Fleet, router: r.Prefix + "-r0"}, r
}

// narrow makes the router drop the large packets of tunnels that a node sends. It returns the text of the problem, and a function that ends
// the fault.
func (s *site) narrow(t *testing.T, p path, from string) (problem string, widen func()) {
	t.Helper()
	in(t, s.router, "nft", fmt.Sprintf("add table inet narrow { chain c { type filter hook forward priority 0; "+
		"%s saddr %s udp dport 4789 meta length > %d drop; }; }", p.family, p.address[from], narrowMTU))
	return "bytes from " + from + " do not arrive", func() { in(t, s.router, "nft", "delete table inet narrow") }
}

// testFullSize moves a VM with both kinds of addresses to node-2, over a path that at times drops large packets.
func (s *site) testFullSize(t *testing.T, r *rig.Rig, p path) {
	t.Helper()
	n := s.vms.Load() + 2
	v := s.newVM(t, fmt.Sprintf("10.90.9.%d/16", n), routerA, s.into("br0"))
	address6 := fmt.Sprint("fd90::9:", n)
	ip(t, v.ns, "addr add "+address6+"/64 dev eth0 nodad", "route replace default via fd90::fffe")
	v.start(t, "node-1")

	t.Log("the VM may not come while large packets are lost")
	problem, widen := s.narrow(t, p, "node-2")
	v.tell(t, "node-2", "incoming")
	s.awaitProblem(t, "node-2", problem, true)
	widen()
	v.migrate(t, "node-2")
	v.awaitLink(t, "node-1", "")
	for inside, far := range map[string]string{v.address: outside, address6: "fd89::1"} {
		vm := probe.End{Netns: v.ns, Addr: netip.MustParseAddr(inside)}
		client := probe.End{Netns: r.Prefix + "-n0", Addr: netip.MustParseAddr(far)}
		if up, down := r.Transfer(t, client, vm, 0), r.Transfer(t, vm, client, 0); up == 0 || down == 0 {
			t.Errorf("%.0f bytes a second go to %s, and %.0f come from there", up, inside, down)
		}
	}

	t.Log("a later loss is reported, and the advice works")
	rules := func() string { return in(t, s.ns("node-1"), "nft", "list table bridge palisade_move") }
	before := rules()
	problem, widen = s.narrow(t, p, "node-1")
	s.awaitProblem(t, "node-2", problem, true)
	if problems := s.problems(t, "node-2"); !strings.Contains(problems, "vm_not_connected") || !strings.Contains(problems, "MTU of 1500") {
		t.Errorf("the problem lacks its code, or the MTU that the path needs: %s", problems)
	}
	route := p.address["node-2"] + " via " + p.gateway["node-1"]
	ip(t, s.ns("node-1"), fmt.Sprint("route add ", route, " mtu ", narrowMTU))
	s.awaitProblem(t, "node-2", "vm_not_connected", false)
	eventually(t, "new connections get smaller segments", func() error { return errorIf(rules() == before, before) })
	ip(t, s.ns("node-1"), "route delete "+route)
	widen()
	v.stop(t, "")
}

func TestSlowATunnelMustCarryFullSizedPackets(t *testing.T) {
	t.Parallel()
	s, r := twoSubnets(t, false)
	s.testFullSize(t, r, overIPv4)
}

// TestSlowEncryptedTunnelsOverBothFamilies runs in Debian's kernel, because the kernels of many test machines have no WireGuard.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowEncryptedTunnelsOverBothFamilies(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		t.Log(debianWithAgents(t).Run(t, "^"+t.Name()+"$"))
		return
	}
	s, r := twoSubnets(t, true)
	s.testFullSize(t, r, overIPv4)
	for node, address := range overIPv6.address {
		s.configure(t, node, fmt.Sprintf("address = %q", address))
	}
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.testFullSize(t, r, overIPv6)
}
