package networks

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/test/rig"
)

// statefulFirewall drops invalid packets in both families, as the nftables firewall of Proxmox VE does. Its chain "ports" is for the test.
const statefulFirewall = `
table inet firewall {
	chain ports { type filter hook input priority 0; ct state invalid drop; }
	chain sent { type filter hook output priority 0; meta l4proto tcp ct state invalid drop; }
}
table bridge firewall {
	chain received { type filter hook prerouting priority 0; meta l4proto tcp ct state invalid drop; }
	chain sent { type filter hook postrouting priority 0; meta l4proto tcp ct state invalid drop; }
}`

// TestReleaseThePageBesideFirewallsAndInAVRF runs in Debian's kernel, because many others have neither VRFs nor conntrack for bridges.
func TestReleaseThePageBesideFirewallsAndInAVRF(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		nstest.Debian{
			Modules:  []string{"veth", "nf_tables", "bridge", "vrf", "nf_conntrack_bridge", "8021q"},
			Programs: []string{binary(t), "bridge", "ping", "unshare", "mount", "hostname", "nice", "tc"},
			OwnClock: true,
		}.Run(t, "^"+t.Name()+"$")
		return
	}
	s := newPageSite(t)
	s.everybodyGetsThePage(t, "without a firewall")
	s.tryVLANAwareBridge(t)
	s.node.RunInput(statefulFirewall, "nft", "-f", "-")
	s.everybodyGetsThePage(t, "with conntrack for bridges")

	ip(t, s.ns("node-1"), "link add zone up type vrf table 1001", "link set lan master zone", "link set wan master zone",
		"link set routed master zone")
	s.everybodyGetsThePage(t, "in a VRF")
	in(t, s.ns("node-1"), "modprobe", "br_netfilter")
	s.everybodyGetsThePage(t, "in a VRF with br_netfilter")
	if problems := s.problems(t, "node-1"); strings.Contains(problems, "page_failing") {
		t.Errorf("the page works, but the node reports %s", problems)
	}

	// The flush also removes the node's record of earlier answers.
	s.node.RunInput("flush ruleset"+statefulFirewall+"\nadd rule inet firewall ports tcp dport 8079 drop", "nft", "-f", "-")
	for _, to := range suspended {
		eventually(t, "the node reports the closed port", func() error {
			_ = visit(s.visitors["routed"], to)
			problems := s.problems(t, "node-1")
			return errorIf(!strings.Contains(problems, to.String()) || !strings.Contains(problems, "TCP port 8079"), problems)
		})
	}
	s.node.Run("nft", "flush chain inet firewall ports")
	s.everybodyGetsThePage(t, "after the port was opened")
	s.awaitProblem(t, "node-1", "page_failing", false)
	s.node.ReloadRuleset()
}

// suspended has the addresses of the redirected VM.
var suspended = []netip.Addr{netip.MustParseAddr("198.18.1.5"), netip.MustParseAddr("2001:db8:1::5")}

// pageSite is a node with a redirected VM on the bridge "lan". It has visitors on that bridge, on another one, and on a routed interface.
type pageSite struct {
	*site
	node     testnet.Namespace
	visitors map[string]testnet.Namespace
}

func newPageSite(t *testing.T) *pageSite {
	t.Helper()
	// The virtual machine's files end with it, and the paths of sockets must be short.
	r := rig.Start(t, rig.Binaries{Dir: "/tmp", Palisade: binary(t)}, fleet.Options{Nodes: 1, GuestsPerNode: -1})
	n, _ := r.Node("node-1")
	s := &pageSite{site: &site{Fleet: r.Fleet}, node: testnet.OpenNamespace(t, n.Netns)}
	s.node.Run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.all.keep_addr_on_down=1")
	addresses := func(device string, subnet, host int) string {
		return fmt.Sprintf("addr add 198.18.%[2]d.%[3]d/24 dev %[1]s\naddr add 2001:db8:%[2]d::%[3]d/64 dev %[1]s nodad", device, subnet, host)
	}
	machine := func(port, master string, subnet, host int) testnet.Namespace {
		ns := nstest.New(t).Name
		mac := fmt.Sprintf("52:54:00:00:%02d:%02d", subnet, host)
		ip(t, n.Netns, fmt.Sprintf("link add %s up %s type veth peer name eth0 address %s netns %s", port, master, mac, ns))
		ip(t, ns, "link set eth0 up", addresses("eth0", subnet, host),
			fmt.Sprintf("route add default via 198.18.%[1]d.1\nroute add default via 2001:db8:%[1]d::1", subnet))
		return testnet.OpenNamespace(t, ns)
	}
	ip(t, n.Netns, "link add lan address 02:00:00:00:01:01 up type bridge", "link add wan address 02:00:00:00:02:01 up type bridge")
	machine("tap5", "master lan", 1, 5)
	s.visitors = map[string]testnet.Namespace{
		"same bridge":  machine("near", "master lan", 1, 9),
		"other bridge": machine("far", "master wan", 2, 9),
		"routed":       machine("routed", "", 3, 9),
	}
	ip(t, n.Netns, addresses("lan", 1, 1), addresses("wan", 2, 1), addresses("routed", 3, 1))
	vm := fmt.Sprintf(`{"id":"web","phase":"running","nics":[{"mac":"52:54:00:00:01:05","tap":"tap5","addresses":[%q,%q]}]}`,
		suspended[0], suspended[1])
	if err := os.WriteFile(filepath.Join(n.Dir, "vms.d", "web.json"), []byte(vm), 0o600); err != nil {
		t.Fatal(err)
	}
	s.redirect(t, "web")
	return s
}

func (s *pageSite) redirect(t *testing.T, vm string) {
	t.Helper()
	eventually(t, "the VM is known, and redirected", func() error {
		block := client.BlockRequest{Target: client.Target{VM: vm}, Kind: "redirect"}
		return s.Call(t.Context(), "node-1", http.MethodPost, "/v1/blocks", block, nil)
	})
}

func (s *pageSite) everybodyGetsThePage(t *testing.T, when string) {
	t.Helper()
	for name, visitor := range s.visitors {
		for _, to := range suspended {
			eventually(t, fmt.Sprintf("%s, a visitor (%s) gets the page of %s", when, name, to), func() error { return visit(visitor, to) })
		}
	}
}

// visit returns nil if a request is answered with the page of a redirect.
func visit(from testnet.Namespace, to netip.Addr) (err error) {
	const timeout = 2 * time.Second // callers try again
	var c net.Conn
	from.Do(func() error {
		c, err = net.DialTimeout("tcp", netip.AddrPortFrom(to, 80).String(), timeout)
		return nil
	})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	fmt.Fprint(c, "GET / HTTP/1.0\r\n\r\n")
	answer, err := io.ReadAll(c)
	return errorIf(!strings.Contains(string(answer), " 503 "), fmt.Sprintf("the answer is %q, %v", answer, err))
}
