package move

import (
	"errors"
	"os"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// While a VM is away, its home node routes the VM's packets into the link. The VM keeps its gateway, both by proxy ARP and by an address of
// the host interface, although its host interfaces on both nodes have the same hardware address.
func TestARoutedVMKeepsItsGateway(t *testing.T) {
	b := newBed(t)
	client, returned := nstest.New(t), nstest.New(t) // returned is the VM after it has come home
	must := func(ns nstest.NS, f func() error) {
		t.Helper()
		if err := ns.Do(f); err != nil {
			t.Fatal(err)
		}
	}
	must(b.home, func() error {
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0); err != nil {
			return err
		}
		return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0)
	})
	b.home.IP("route add default via 10.9.0.3") // proxy ARP answers for addresses that the node has a route to
	b.home.IP("link add client0 type veth peer name eth0 netns " + client.Name)
	b.home.IP("link set client0 up")
	b.home.IP("addr add 10.7.0.1/24 dev client0")
	b.home.IP("addr add fd07::1/64 dev client0 nodad")
	client.IP("link set eth0 up")
	client.IP("addr add 10.7.0.2/24 dev eth0")
	client.IP("addr add fd07::2/64 dev eth0 nodad")
	client.IP("route add default via 10.7.0.1")
	client.IP("route add default via fd07::1")

	b.home.IP("link add rt0 type veth peer name eth0 netns " + returned.Name)
	b.away.IP("link set tap0 down")
	b.away.IP("link set tap0 nomaster")
	for _, c := range []struct {
		node nstest.NS
		tap  string
		vm   nstest.NS
	}{{b.home, "rt0", returned}, {b.away, "tap0", b.vm}} {
		must(c.node, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/"+c.tap+"/proxy_arp", []byte("1"), 0) })
		c.node.IP("link set " + c.tap + " address fe:54:00:00:00:01 up")
		c.node.IP("addr add fe80::1/64 dev " + c.tap + " nodad")
		c.node.IP("route add 10.6.0.2/32 dev " + c.tap)
		c.node.IP("route add fd06::2/128 dev " + c.tap)
		c.vm.IP("link set eth0 down")
		c.vm.IP("link set eth0 address " + linktest.Web.String())
		c.vm.IP("link set eth0 up")
		c.vm.IP("addr flush dev eth0 scope global")
		c.vm.IP("addr add 10.6.0.2/32 dev eth0")
		c.vm.IP("addr add fd06::2/128 dev eth0 nodad")
		c.vm.IP("route add default via 10.6.0.1 dev eth0 onlink")
		c.vm.IP("route add default via fe80::1 dev eth0")
	}

	l := b.link
	home, away := kernelOf(t, b.home), kernelOf(t, b.away)
	must(b.home, func() (err error) { l.Gateway, l.MTU, err = home.Gateway("rt0"); return err })
	if g := l.Gateway; !g.ProxyARP || len(g.Routes) != 2 || len(g.Addresses) == 0 || l.MTU != 1500 {
		t.Fatalf("%+v, want proxy ARP, two routes and an address", g)
	}
	for _, want := range []bool{false, true} {
		var index int
		var daemon bool
		err := b.home.Do(func() (err error) { index, daemon, err = home.Uplink(); return err })
		if up, uerr := home.LinkByName("eth0"); err != nil || uerr != nil || daemon != want || !daemon && index != up.Attrs().Index {
			t.Errorf("the uplink is %d, with a routing daemon: %v, %v, %v", index, daemon, err, uerr)
		}
		b.home.IP("route replace 10.5.0.0/16 via 10.9.0.3 proto bgp")
	}
	for range 2 { // the second call finds nothing to change
		must(b.home, func() error {
			return errors.Join(asInstalled(), home.Make(netdev.Devices("a", []state.StoredLink{l})[0]))
		})
	}
	if err := away.Free("tap0", &l); err != nil {
		t.Fatal(err)
	}
	if _, err := away.Place("tap0", l.SegmentName()); err != nil {
		t.Fatal(err)
	}
	// received returns how many of two pings, one for each family, a VM answered.
	received := func(vm nstest.NS) (n int) {
		t.Helper()
		before := requests(t, vm)
		for _, to := range []string{"10.6.0.2", "fd06::2"} {
			ping := exec.CommandContext(t.Context(), "ip", "netns", "exec", client.Name, "ping", "-c", "1", "-W", "5", to)
			if out, err := ping.CombinedOutput(); err != nil {
				t.Errorf("%s does not answer: %s", to, out)
			}
		}
		return requests(t, vm) - before
	}
	for _, c := range []struct {
		at string
		vm nstest.NS
	}{{"a", returned}, {"b", b.vm}, {"a", returned}} {
		list := netdev.Ways("a", []state.StoredLink{l}, func(string) string { return c.at }, func(*state.StoredLink) bool { return true })
		must(b.home, func() error { return home.SetWays(list, true) })
		if got := received(c.vm); got != 2 {
			t.Errorf("on node %s the VM received %d requests, want 2", c.at, got)
		}
	}
	out, err := exec.CommandContext(t.Context(), "ip", "-n", b.home.Name, "rule").Output()
	if err != nil || strings.Contains(string(out), "4789") {
		t.Errorf("the home node still has a rule, but its VM is back: %s, %v", out, err)
	}
	if err := home.Delete(netdev.Device{Name: l.TunnelName(), Number: l.Number}); err != nil {
		t.Error(err)
	}
}

// requests returns how many echo requests a host has received.
func requests(t *testing.T, host nstest.NS) (n int) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ip", "netns", "exec", host.Name, "nstat", "-asz", "IcmpInEchos", "Icmp6InEchos").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasSuffix(f[0], "InEchos") {
			got, err := strconv.Atoi(f[1])
			if err != nil {
				t.Fatal(err)
			}
			n += got
		}
	}
	return n
}

func TestANICInABridgeIsNotTakenForRouted(t *testing.T) {
	existing := topology.New([]links.Link{
		{Index: 1, Name: "br0", Kind: "bridge"}, {Index: 2, Name: "tap0", Master: 1, MasterKind: "bridge"}, {Index: 3, Name: "tap1"},
	})
	departed := fsm.MAC{2, 9}
	m := &mover{lastPorts: map[nic]homePort{{"", departed}: {place: "br0"}}}
	q := protocol.HomeQuestion{NICs: map[fsm.MAC]string{linktest.Mail: ""}, Routed: []fsm.MAC{linktest.Web, departed}}
	m.classifyNICs(&q, existing, []fsm.NIC{{MAC: linktest.Web, Tap: "tap0"}, {MAC: linktest.Mail, Tap: "tap1"}})
	if want := (protocol.HomeQuestion{NICs: map[fsm.MAC]string{linktest.Web: "", departed: ""},
		Routed: []fsm.MAC{linktest.Mail}}); !reflect.DeepEqual(q, want) {
		t.Errorf("%+v, want %+v", q, want)
	}
}
