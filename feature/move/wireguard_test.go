package move

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// sites has a link between the nodes a and b, with a router in between. The nodes filter reverse paths strictly, and accept only UDP 4789
// from each other's address for links, which is not the one that their routes prefer. They also have a VXLAN interface of the hoster.
type sites struct {
	t                     *testing.T
	fleet                 *apitest.Fleet
	link                  state.StoredLink
	nodes                 map[string]nstest.NS
	movers                map[string]*mover
	router, vm, neighbour nstest.NS
	at                    func(subnet, host int) string // an address between the nodes; a is in subnet 1, and the router is host 1
}

// secret is in each packet that the test sends through the link.
const secret = "53454352"

func newSites(t *testing.T, ipv6 bool) *sites {
	t.Helper()
	s := &sites{t: t, fleet: apitest.New(t, "a", "b"), link: linktest.LinkTo(7, "b", 1), router: nstest.New(t), vm: nstest.New(t),
		neighbour: nstest.New(t), nodes: map[string]nstest.NS{"a": nstest.New(t), "b": nstest.New(t)}, movers: map[string]*mover{}}
	form, suffix, family := "10.9.%d.%d", "/24", "ip"
	if ipv6 {
		form, suffix, family = "fd09:%d::%d", "/64 nodad", "ip6"
	}
	at := func(subnet, host int) string { return fmt.Sprintf(form, subnet, host) }
	s.at = at
	s.run(s.router, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0")
	for i, node := range []string{"a", "b"} {
		ns := s.nodes[node]
		s.run(ns, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1", "net.ipv6.conf.default.accept_dad=0")
		s.router.IP("link add to-" + node + " up type veth peer name eth0 netns " + ns.Name)
		s.router.IP("addr add " + at(i+1, 1) + suffix + " dev to-" + node)
		ns.IP("link set eth0 up")
		ns.IP("addr add " + at(i+1, 3) + suffix + " dev eth0")
		ns.IP("addr add " + at(i+1, 2) + suffix + " dev eth0")
		ns.IP("route add default via " + at(i+1, 1) + " src " + at(i+1, 3))
		ns.IP("link add evpn up type vxlan id 100 dstport 4789 udpcsum local " + at(i+1, 2) + " remote " + at(2-i, 2))
		ns.IP("addr add 10.7.0." + strconv.Itoa(i+1) + "/24 dev evpn")
		s.run(ns, "nft", fmt.Sprintf("add table inet hoster { chain in { type filter hook input priority 0; %s saddr %s udp dport 4789 accept; "+
			"meta l4proto udp drop; }; }", family, at(2-i, 2)))
		s.fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: node}})
		s.movers[node] = s.newMover(node)
	}
	s.link.Home.Address, s.link.Away.Address = netip.MustParseAddr(at(1, 2)), netip.MustParseAddr(at(2, 2))
	s.nodes["a"].IP("link add br0 up type bridge")
	for i, c := range []struct{ ns, node nstest.NS }{{s.neighbour, s.nodes["a"]}, {s.vm, s.nodes["b"]}} {
		c.node.IP("link add tap0 up type veth peer name eth0 netns " + c.ns.Name)
		c.ns.IP("link set eth0 up")
		c.ns.IP("addr add 10.8.0." + strconv.Itoa(i+1) + "/24 dev eth0")
		c.ns.IP("addr add fd08::" + strconv.Itoa(i+1) + "/64 dev eth0 nodad")
	}
	s.nodes["a"].IP("link set tap0 master br0")
	s.run(s.router, "nft", "add table inet spy { counter read {}; counter fragments {}; chain seen { type filter hook forward priority 0; "+
		"@th,592,32 0x"+secret+" counter name read; ip frag-off & 0x3fff != 0 counter name fragments; "+
		"exthdr frag exists counter name fragments; }; }")
	t.Cleanup(s.describeIfFailed)
	return s
}

func (s *sites) describeIfFailed() {
	const script = "wg show; bridge fdb show | grep palwg; nstat -s; nft list ruleset"
	for node, ns := range s.nodes {
		if s.t.Failed() {
			out, _ := exec.Command("ip", "netns", "exec", ns.Name, "sh", "-c", script).CombinedOutput()
			s.t.Logf("%s:\n%s", node, out)
		}
	}
}

func (s *sites) newMover(node string) *mover {
	var tables *nft.Tables
	s.do(node, func() error { tables = nft.NewTables(nft.Options{}); return nil })
	s.t.Cleanup(func() { _ = tables.Close() })
	open := feature.Tables{New: func(name string) feature.Table { return tables.Open(name) }}
	return newMover(featuretest.Node(s.fleet, feature.Node{ID: node, DataDir: s.t.TempDir(), Tables: open}), &Config{Port: defaultPort})
}

func (s *sites) do(node string, f func() error) {
	s.t.Helper()
	if err := s.nodes[node].Do(f); err != nil {
		s.t.Fatalf("%s: %v", node, err)
	}
}

func (s *sites) try(ns nstest.NS, command ...string) (string, error) {
	out, err := exec.CommandContext(s.t.Context(), "ip", append([]string{"netns", "exec", ns.Name}, command...)...).CombinedOutput()
	return string(out), err
}

func (s *sites) run(ns nstest.NS, command ...string) string {
	s.t.Helper()
	out, err := s.try(ns, command...)
	if err != nil {
		s.t.Fatalf("%v: %v\n%s", command, err, out)
	}
	return out
}

func (s *sites) publishKeys() {
	s.t.Helper()
	for node, m := range s.movers {
		s.do(node, func() error { _, err := m.keyRound(s.t.Context()); return errors.Join(err, m.noKey) })
	}
	if !state.HaveKeys(s.fleet.View(), "a", "b") {
		s.t.Fatal("a key is missing in the state")
	}
}

// apply does on both nodes what verify and reconcile do, with the rights of the installed agent.
func (s *sites) apply(e state.Encrypted) {
	s.t.Helper()
	s.link.Encrypted = e
	all := []state.StoredLink{s.link}
	for _, node := range []string{"a", "b"} {
		m := s.movers[node]
		m.peers = ""
		s.do(node, func() error {
			ctx := s.t.Context()
			side, _ := s.link.SideOf(node)
			pathMTU, err := m.kernel.PathMTU(side)
			rooms := map[uint32]linkrules.Room{7: {Segment: linkrules.SegmentSize(&s.link, pathMTU)}}
			return errors.Join(err, asInstalled(), m.setPeers(ctx, s.fleet.View(), all, topology.New(nil)),
				m.table.Apply(ctx, linkrules.Tables(node, all, rooms, linkrules.Senders{})...), m.repair(netdev.Devices(node, all)))
		})
	}
	s.nodes["b"].IP("link set tap0 master ps7")
}

func (s *sites) pings(args ...string) error {
	args = append([]string{"ping", "-c", "1", "-W", "1", "-p", secret}, append(args, "10.8.0.1")...)
	if out, err := s.try(s.vm, args...); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// connects waits until the VM reaches its neighbour.
func (s *sites) connects() {
	s.t.Helper()
	wait.Succeeds(s.t, "the VM reaches its neighbour", func() error {
		s.do("b", func() error { s.movers["b"].hurry("a"); return nil })
		return s.pings()
	})
}

// counted returns what a counter of the router has counted since the last call.
func (s *sites) counted(name string) int {
	s.t.Helper()
	n, _ := strconv.Atoi(regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(s.run(s.router, "nft", "reset counter inet spy "+name))[1])
	return n
}

// readable sends 10 pings, and returns how many of the 20 packets the router could read.
func (s *sites) readable() int {
	s.t.Helper()
	s.connects()
	s.counted("read")
	for range 10 {
		if err := s.pings("-W", "10"); err != nil {
			s.t.Fatal(err)
		}
	}
	return s.counted("read")
}

// transfer sends bytes from the neighbour to the VM by TCP, and returns how long that took.
func (s *sites) transfer(size int64) time.Duration {
	s.t.Helper()
	return s.transferTo(s.neighbour, s.vm, "10.8.0.2", size)
}

func (s *sites) transferTo(from, to nstest.NS, address string, size int64) time.Duration {
	s.t.Helper()
	var server *net.TCPListener
	var client *net.TCPConn
	err := to.Do(func() (err error) {
		server, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(address)})
		return err
	})
	if err == nil {
		defer func() { _ = server.Close() }()
		at, _ := server.Addr().(*net.TCPAddr)
		err = from.Do(func() (err error) { client, err = net.DialTCP("tcp", nil, at); return err })
	}
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	conn, err := server.Accept()
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	data := make([]byte, size)
	began := time.Now()
	_ = conn.SetDeadline(began.Add(wait.Patience))
	go func() { _, _ = client.Write(data) }()
	if n, err := io.CopyN(io.Discard, conn, size); err != nil {
		s.t.Fatalf("%d of %d bytes arrived at %s: %v", n, size, address, err)
	}
	return time.Since(began)
}

// enters reports whether a frame that a function sends on the home node comes out of the away node's tunnel.
func (s *sites) enters(frame func(ether.Token) []byte, send func(*state.StoredLink, []byte) error) bool {
	s.t.Helper()
	var away *ether.Listener
	s.do("b", func() (err error) { away, err = ether.Listen(ether.TestType, false); return err })
	defer func() { _ = away.Close() }()
	token := ether.NewToken()
	heard, err := within(pathRounds, func() (bool, error) {
		s.do("a", func() error { return send(&s.link, frame(token)) })
		at, err := away.Hear(time.Now().Add(protocol.HearTime), token, func(ether.Ingress) bool { return true })
		return at.Index != 0, err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return heard
}

func forged(token ether.Token) []byte { return token.Frame(net.HardwareAddr{2, 0, 0, 0, 0, 9}) }

func sizeProbe(token ether.Token) []byte {
	frame := token.Frame(state.HardwareAddr(7, state.MACGuest))
	copy(frame, state.HardwareAddr(7, state.MACBridge))
	return frame
}

func withBothFamilies(t *testing.T, test func(t *testing.T, s *sites)) {
	t.Helper()
	t.Run("IPv4", func(t *testing.T) { test(t, newSites(t, false)) })
	t.Run("IPv6", func(t *testing.T) { test(t, newSites(t, true)) })
}

var both = state.Encrypted{Home: true, Away: true}

// TestSlowWireGuardOfDebiansKernel runs the tests that need the kernel's WireGuard in a virtual machine.
//
//test:long it boots a kernel under emulation
//test:norace it runs under emulation
func TestSlowWireGuardOfDebiansKernel(t *testing.T) {
	debian := nstest.Debian{Modules: []string{"veth", "nf_tables"}, Programs: []string{"ping", "wg", "nstat", "bridge"}, OwnClock: true}
	t.Log(debian.Run(t, "^(TestATrialNamesTheMissingRule|TestOnlyAWireGuardToTheFarNodeIsTrusted|"+
		"TestALinkOutlastsAFarEndWithoutAPeer|TestTheRouterReadsNothing|TestWireGuardSharesThePort|"+
		"TestAnEncryptedLinkKeepsItsMTU|TestALinkFollowsRoutesBySource|TestALinkOutlastsCorrectedClocks)$"))
}

func needWireGuard(t *testing.T) {
	t.Helper()
	err := exec.CommandContext(t.Context(), "ip", "-n", nstest.New(t).Name, "link", "add", "test", "type", "wireguard").Run()
	if err != nil && !nstest.InDebian() {
		t.Skip("this kernel has no WireGuard; TestSlowWireGuardOfDebiansKernel runs the test")
	}
}

func TestTheRouterReadsNothing(t *testing.T) {
	needWireGuard(t)
	withBothFamilies(t, func(t *testing.T, s *sites) {
		const size = 2 << 20
		home := s.nodes["a"]
		home.IP("link add wg0 type wireguard") // the hoster's, on the port that ours prefers
		s.run(home, "wg", "set", "wg0", "listen-port", "64789")
		home.IP("link set wg0 up")
		s.publishKeys()
		s.apply(state.Encrypted{})
		if n := s.readable(); n != 20 {
			t.Fatalf("the router read %d of 20 packets in clear text", n)
		}
		index := s.run(home, "cat", "/sys/class/net/pv7/ifindex")
		side, _ := s.link.SideOf("a")
		wait.Until(t, "the proof arrives", func() bool {
			return s.enters(sizeProbe, func(l *state.StoredLink, frame []byte) error { return sendEncrypted(l, side, frame) })
		})
		s.apply(state.Encrypted{Home: true})
		if n := s.readable(); n != 10 {
			t.Errorf("the router read %d of 20 packets, of which the answers are encrypted", n)
		}
		s.apply(both)
		if n := s.readable(); n != 0 {
			t.Errorf("the router read %d of 20 encrypted packets", n)
		}
		if s.run(home, "cat", "/sys/class/net/pv7/ifindex") != index {
			t.Error("the tunnel was made again, so it has left its bridge")
		}

		s.transfer(size)
		payload := "1472"
		if s.link.Home.Address.Is6() {
			payload = "1322" // VXLAN over IPv6 makes no fragments, so this is the largest that fits
		}
		if err := s.pings("-M", "dont", "-s", payload, "-W", "10"); err != nil {
			t.Errorf("a large packet: %v", err)
		}
		if n := s.counted("fragments"); n != 0 {
			t.Errorf("the router saw %d fragments", n)
		}
		s.run(home, "ping", "-c", "1", "-W", "10", "10.7.0.2") // through the hoster's VXLAN

		// Whatever another program removes, nothing leaves in clear text, and the next round repairs it.
		family := "-4"
		if s.link.Home.Address.Is6() {
			family = "-6"
		}
		for _, damage := range []string{"ip " + family + " rule delete table 4790", "ip link delete palwg", "ip link set palwg down",
			"nft delete table inet palisade_wireguard"} {
			s.run(home, strings.Fields(damage)...)
			_, _ = s.try(s.neighbour, "ping", "-c", "1", "-W", "1", "-p", secret, "10.8.0.2")
			if n := s.counted("read"); n != 0 {
				t.Errorf("after %q, the router read %d packets", damage, n)
			}
			s.apply(both)
			s.connects()
		}

		s.movers["a"].wireGuard = wireguard.Device{KeyFile: t.TempDir() + "/lost"}
		s.publishKeys()
		s.apply(both)
		if n := s.readable(); n != 0 {
			t.Errorf("with a new key, the router read %d packets", n)
		}

		s.do("a", s.movers["a"].wireGuard.Stop)
		if left := s.run(home, "ip", family, "rule") + s.run(home, "ip", "link", "show", "up"); strings.Contains(left, "palwg") {
			t.Errorf("left without links:\n%s", left)
		}
		s.apply(state.Encrypted{})
		if n := s.readable(); n != 20 {
			t.Errorf("the router read %d of 20 packets after the return to clear text", n)
		}
	})
}

func TestOnlyAWireGuardToTheFarNodeIsTrusted(t *testing.T) {
	needWireGuard(t)
	for family, at := range map[string]struct{ home, away, network, node, all, subnet, stranger string }{
		"IPv4": {"10.0.1.1", "10.0.2.1", "/16", "192.0.2.1", "0.0.0.0/0", "10.0.1.0/24", "203.0.113.1"},
		"IPv6": {"fd00:1::1", "fd00:2::1", "/16 nodad", "2001:db8::1", "::/0", "fd00:1::/64", "2001:db8:1::1"},
	} {
		t.Run(family, func(t *testing.T) {
			ns := nstest.New(t)
			ns.IP("link add wg0 up type wireguard")
			ns.IP("addr add " + at.away + at.network + " dev wg0")
			m, f := pair{keys: "a b"}.away(t)
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: "a", Addresses: []netip.Addr{netip.MustParseAddr(at.node)}}})
			link := linktest.LinkTo(7, "b", 1)
			link.Home.Address, link.Away.Address = netip.MustParseAddr(at.home), netip.MustParseAddr(at.away)
			for i, c := range []struct { // each adds a peer
				endpoint, allowed string
				trusted           bool
			}{{at.stranger, at.all, false}, {at.node, at.subnet, true}, {at.stranger, at.home, false}} {
				key, endpoint := strconv.Itoa(i+1)+strings.Repeat("A", 42)+"=", net.JoinHostPort(c.endpoint, "51820")
				(&sites{t: t}).run(ns, "wg", "set", "wg0", "peer", key, "endpoint", endpoint, "allowed-ips", c.allowed)
				l := link
				if err := ns.Do(func() error { return m.chooseEncryption(t.Context(), &l) }); err != nil || l.Encrypted.Both() == c.trusted {
					t.Errorf("%+v: the link is encrypted: %+v, %v", c, l.Encrypted, err)
				}
			}
			var hint string
			_ = ns.Do(func() error { hint = m.hintFor(&link); return nil })
			if !strings.Contains(hint, "upgrade a: its release leaves the tunnel to wg0") {
				t.Errorf("the hint for an old far end is %q", hint)
			}
		})
	}
}

// TestALinkOutlastsAFarEndWithoutAPeer has a far end that leaves the link to the hoster's WireGuard, as release 0.11 does.
func TestALinkOutlastsAFarEndWithoutAPeer(t *testing.T) {
	needWireGuard(t)
	withBothFamilies(t, func(t *testing.T, s *sites) {
		s.publishKeys()
		s.apply(state.Encrypted{})
		s.do("b", func() error {
			return errors.Join(s.movers["b"].sharedPort.Apply(t.Context()), s.movers["b"].wireGuard.Stop())
		})
		side, _ := s.link.SideOf("a")
		if s.enters(sizeProbe, func(l *state.StoredLink, frame []byte) error { return sendEncrypted(l, side, frame) }) {
			t.Error("the proof arrives, so the link would be encrypted")
		}
		if n := s.readable(); n != 20 {
			t.Errorf("%d of 20 packets have passed in clear text", n)
		}
	})
}

// TestReleaseCostOfEncryption logs how many instructions a TCP transfer takes on all hosts together. The VM's clock counts them.
//
//test:norace it runs under emulation
func TestReleaseCostOfEncryption(t *testing.T) {
	if !nstest.InDebian() {
		t.Log(nstest.Debian{Modules: []string{"veth", "nf_tables"}, Programs: []string{"ping"}, OwnClock: true}.Run(t, "^"+t.Name()+"$"))
		return
	}
	const size = 2 << 20
	s := newSites(t, false)
	s.publishKeys()
	for _, e := range []state.Encrypted{{}, both} {
		s.apply(e)
		s.connects()
		s.transfer(size) // the first one also pays for memory
		for range 3 {
			t.Logf("encrypted: %v, %.1f instructions a byte", e.Both(), float64(s.transfer(size))/size)
		}
	}
}

// TestAnEncryptedLinkTakesNoClearText needs no WireGuard: only the away node believes that the home node encrypts.
func TestAnEncryptedLinkTakesNoClearText(t *testing.T) {
	withBothFamilies(t, func(t *testing.T, s *sites) {
		s.apply(state.Encrypted{})
		s.connects()
		if !s.enters(forged, sendWhole) {
			t.Fatal("a link in clear text takes no packet from its far end")
		}
		s.link.Encrypted.Home = true
		atHome := s.link
		atHome.Encrypted = state.Encrypted{Away: true}
		if rules := fmt.Sprint(linkrules.Tables("a", []state.StoredLink{atHome}, nil, linkrules.Senders{})); strings.Contains(rules, "@th,128") {
			t.Error("the home node lets frames in clear text into its segment")
		}
		for _, filtering := range []string{"b", "a"} { // first as the receiver, then as the sender
			for node, m := range s.movers {
				var rules []table.Table
				if node == filtering {
					rules = linkrules.Tables(node, []state.StoredLink{s.link}, nil, linkrules.Senders{})
				}
				s.do(node, func() error { return m.table.Apply(t.Context(), rules...) })
			}
			if s.enters(forged, sendWhole) {
				t.Errorf("the rules of %s let clear text pass", filtering)
			}
			if !s.enters(sizeProbe, sendWhole) {
				t.Errorf("the rules of %s drop the frames that measure the path", filtering)
			}
		}
	})
}

// TestWireGuardSharesThePort has plain sockets in the place of WireGuard.
func TestWireGuardSharesThePort(t *testing.T) {
	withBothFamilies(t, func(t *testing.T, s *sites) {
		sockets, network := map[string]*net.UDPConn{}, "udp4"
		if s.link.Home.Address.Is6() {
			network = "udp6"
		}
		for node, m := range s.movers {
			side, _ := s.link.SideOf(node)
			rules := linkrules.SharePort(64789, []uint16{4789}, map[netip.Addr]netip.Addr{side.Far.Address: side.Near.Address})
			namespaceWith(t, []table.Table{rules}).ReloadRuleset()
			s.run(s.nodes[node], "nft", "add table inet palisade_wireguard { chain out { type filter hook output priority -450; "+
				"udp sport 64789 accept; }; }") // release 0.11 leaves a chain of this type
			s.do(node, func() (err error) {
				sockets[node], err = net.ListenUDP(network, &net.UDPAddr{Port: 64789})
				return errors.Join(err, m.sharedPort.Apply(t.Context(), rules))
			})
			defer func() { _ = sockets[node].Close() }()
		}
		s.run(s.nodes["a"], "ping", "-c", "1", "-w", "30", "10.7.0.2") // VXLAN still gets its packets
		arrives := func(messageType byte) {
			t.Helper()
			if _, err := sockets["a"].WriteToUDPAddrPort([]byte{messageType, 0, 0, 0}, netip.AddrPortFrom(s.link.Away.Address, 4789)); err != nil {
				t.Fatal(err)
			}
			_ = sockets["b"].SetDeadline(time.Now().Add(wait.Patience))
			_, from, err := sockets["b"].ReadFromUDPAddrPort(make([]byte, 100))
			if err != nil || from.Addr().Unmap() != s.link.Home.Address || from.Port() != 4789 {
				t.Fatalf("a packet from %v, %v; want one from port 4789 of %v", from, err, s.link.Home.Address)
			}
		}
		const handshake, data = 1, 4
		arrives(data)
		s.routeBySource()
		s.leadAstray(otherHost)
		arrives(data)
		s.leadAstray(linkHost)
		arrives(handshake)
	})
}
