package move

import (
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestASecondAddressLeadsToTheVM: clients reach the VM without its home node. The VM's gateway at home and the router of the new network
// have the same hardware address, as routers with VRRP often do. The VM sees its clients' own addresses. That goes on while the home is
// cut off, and after the VM has gone home.
func TestASecondAddressLeadsToTheVM(t *testing.T) {
	const vrrp = "00:00:5e:00:01:01"
	b := newBed(t)
	client := nstest.New(t)
	// The VM's gateway drops all packets, so no answer can take the old way.
	b.neighbour.IP("link set eth0 address " + vrrp)
	b.vm.IP("route add default via 10.8.0.1")
	b.vm.IP("neigh replace 10.8.0.1 lladdr " + vrrp + " dev eth0")
	b.away.IP("link add br1 type bridge")
	b.away.IP("link set br1 up")
	b.away.IP("addr add 10.7.0.2/24 dev br1")
	b.away.IP("link add up1 type veth peer name eth0 netns " + client.Name)
	b.away.IP("link set up1 mtu 9000 master br1 up")
	client.IP("link set eth0 address " + vrrp + " up")
	client.IP("addr add 10.7.0.1/24 dev eth0")
	client.IP("link set lo up")
	client.IP("addr add 192.0.2.9/32 dev lo")
	b.away.IP("route add default via 10.7.0.1")
	b.away.IP("neigh replace 10.7.0.1 lladdr " + vrrp + " dev br1")

	var mac fsm.MAC
	if err := b.vm.Do(func() error {
		eth0, err := net.InterfaceByName("eth0")
		if err == nil {
			mac = fsm.MAC(eth0.HardwareAddr)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	b.link.MACs = []fsm.MAC{mac}
	b.link.Routers = []ether.Neighbour{{Address: netip.MustParseAddr("10.8.0.1"), MAC: fsm.MAC{0, 0, 0x5e, 0, 1, 1}}}
	nics := []fsm.NIC{{MAC: mac, Tap: "tap0", Network: fsm.NetworkBridge, Addresses: []netip.Addr{netip.MustParseAddr("10.8.0.2")}}}
	f := apitest.New(t)
	f.Apply(fsm.ObserveVM{ID: "web", Name: "web", Node: "b", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	f.Apply(state.LinkKind.Put(b.link.ID(), b.link.Link, nil))
	f.Apply(migrate.Moves.Put("web", migrate.Move{VM: "web", From: "a", To: "b", State: migrate.Done}, nil))
	m := b.reconcile(t, f, nics)
	if mtu, err := m.kernel.MTU("br1"); err != nil || mtu != 9000 {
		t.Errorf("the node's own bridge has the MTU %d, want 9000; %v", mtu, err)
	}

	var server net.Listener
	if err := b.vm.Do(func() (err error) { server, err = net.Listen("tcp4", ":80"); return err }); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	go func() {
		for {
			c, err := server.Accept()
			if err != nil {
				return
			}
			_, _ = fmt.Fprint(c, c.RemoteAddr().(*net.TCPAddr).IP, " reaches ", c.LocalAddr().(*net.TCPAddr).IP)
			_ = c.Close()
		}
	}()
	connect := func(when string) {
		t.Helper()
		if err := client.Do(func() error {
			dialer := net.Dialer{Timeout: wait.Patience, LocalAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 9)}}
			c, err := dialer.DialContext(t.Context(), "tcp4", "10.7.0.70:80")
			if err != nil {
				return err
			}
			defer func() { _ = c.Close() }()
			answer, err := io.ReadAll(c)
			if string(answer) != "192.0.2.9 reaches 10.8.0.2" {
				t.Errorf("%s, the VM says %q", when, answer)
			}
			return err
		}); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}
	connect("at first")

	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- b.away.Do(func() error { return m.standInForRouters(ctx) }) }()
	b.home.IP("link set pv7 down")
	b.vm.IP("neigh del 10.8.0.1 dev eth0")
	connect("while the home is cut off")
	stop()
	if err := <-stopped; err != nil {
		t.Error(err)
	}

	b.home.IP("link set pv7 up")
	b.away.IP("link set tap0 name tap1 netns " + b.home.Name)
	b.home.IP("link set tap1 master br0 up")
	f.Apply(fsm.ObserveVM{ID: "web", Name: "web", Node: "a", Phase: fsm.PhaseRunning, Epoch: 2, NICs: nics})
	if err := b.home.Do(func() error {
		rules := nft.NewTables(nft.Options{})
		t.Cleanup(func() { _ = rules.Close() })
		return rules.Open("second").Apply(t.Context(), linkrules.Translations("a", state.Links(f.View()), netdev.Router{}, f.View())...)
	}); err != nil {
		t.Fatal(err)
	}
	connect("after the VM has gone home")
	for _, node := range []string{"a", "b"} {
		namespaceWith(t, linkrules.Translations(node, state.Links(f.View()), netdev.Router{}, f.View())).ReloadRuleset()
	}
}

// TestOneLinkServesASecondAddress: after a takeover, two links have the address.
func TestOneLinkServesASecondAddress(t *testing.T) {
	all := []state.StoredLink{linktest.LinkTo(7, "b", 1), linktest.LinkTo(8, "b", 2)}
	for i := range all {
		all[i].Second = &state.Second{Address: netip.MustParseAddr("10.7.0.70"), Bridge: "br1"}
	}
	for in, want := range map[string]uint32{"ps7": 7, "ps8": 8, "br0": 8} {
		existing := linktest.Interfaces([]string{"br0", "ps7", "ps8"}, map[string]string{"vnet0": in})
		if serving := state.FilterLinks(all, func(l *state.StoredLink) bool { return !yields(l, all, existing) }); len(serving) != 1 ||
			serving[0].Number != want {
			t.Errorf("with the VM in %s, the links %+v serve, want %d", in, serving, want)
		}
	}
}

// reconcile lets the away node give the VM an address, and make the cable for it.
func (b *bed) reconcile(t *testing.T, f *apitest.Fleet, nics []fsm.NIC) *mover {
	t.Helper()
	fd, err := os.Open("/run/netns/" + b.away.Name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fd.Close() }()
	rules := nft.NewTables(nft.Options{NetNS: int(fd.Fd())})
	t.Cleanup(func() { _ = rules.Close() })
	caughtUp := make(chan struct{})
	close(caughtUp)
	m := newMover(featuretest.Node(f, feature.Node{
		ID: "b", CaughtUp: caughtUp,
		Links:  links.New(slog.New(slog.DiscardHandler)),
		Tables: feature.Tables{New: func(name string) feature.Table { return rules.Open(name) }},
		Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(map[string][]fsm.NIC{"web": nics}) },
	}), &Config{Pool: []string{"10.7.0.70/32"}})
	m.kernel = kernelOf(t, b.away)
	for range 2 { // the address first, then the cable
		present, err := m.kernel.LinkList()
		if err != nil {
			t.Fatal(err)
		}
		var all []links.Link
		for _, l := range present {
			all = append(all, links.Link{Index: l.Attrs().Index, Name: l.Attrs().Name, Kind: l.Type(), Master: l.Attrs().MasterIndex})
		}
		m.node.Links.Set(all...)
		_ = b.away.Do(func() error { return m.reconcile(t.Context()) })
		m.extras.Wait()
		if why := m.extras.Failing(); why != "" {
			t.Fatal(why)
		}
	}
	return m
}

// TestNoCableWithoutRules: without rules, the cable would connect both networks.
func TestNoCableWithoutRules(t *testing.T) {
	l := linktest.LinkTo(7, "b", 1)
	l.Second = &state.Second{Address: netip.MustParseAddr("10.7.0.70"), Bridge: "br1"}
	for has, want := range map[bool]int{false: 2, true: 4} {
		kept := onlySeconds([]state.StoredLink{l}, func(*state.StoredLink) bool { return has })
		if n := len(netdev.Devices("b", kept)); n != want {
			t.Errorf("with rules %v, the link has %d interfaces, want %d", has, n, want)
		}
	}
	if l.Second == nil {
		t.Error("the state was changed")
	}
}

// TestGrants: VMs that were moved here on request get different addresses of the pool, which nothing else uses.
func TestGrants(t *testing.T) {
	f := apitest.New(t)
	f.RunVM("other", "other", "n1", "198.51.100.64")
	var all []state.StoredLink
	for i, id := range []string{"vm-0", "vm-1", "vm-2", "vm-3", "vm-4"} {
		addresses := []string{fmt.Sprint("192.0.2.", i)}
		if id == "vm-2" {
			addresses = nil
		}
		f.RunVM(id, id, "n1", addresses...)
		l := linktest.LinkTo(uint32(i+1), "n1", 1)
		l.VM = id
		if id == "vm-0" {
			l.Second = &state.Second{Address: netip.MustParseAddr("198.51.100.65")}
		}
		all = append(all, l)
		f.Apply(state.LinkKind.Put(l.ID(), l.Link, nil))
		f.Apply(migrate.Moves.Put(id, migrate.Move{VM: id, To: "n1", State: migrate.Done}, nil))
	}
	// DNS still leads clients of a VM that is gone to its second address.
	gone := migrate.Move{VM: "gone", To: "n2", State: migrate.Done, Second: netip.MustParseAddr("198.51.100.66")}
	f.Apply(migrate.Moves.Put("gone", gone, nil))
	pool, err := (&Config{Pool: []string{"198.51.100.64/29"}}).pool()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range grants("n1", f.View(), all, pool) {
		got = append(got, fmt.Sprint(g.VM, " ", g.address, " ", g.why))
	}
	want := []string{"vm-1 198.51.100.67 ", "vm-2 invalid IP its own IPv4 address is not known", "vm-3 198.51.100.68 ", "vm-4 198.51.100.69 "}
	if !slices.Equal(got, want) {
		t.Errorf("the VMs get %q, want %q", got, want)
	}
	small := []netip.Prefix{netip.MustParsePrefix("198.51.100.66/31")}
	if list := grants("n1", f.View(), all, small); list[0].why != "" || list[2].why == "" {
		t.Errorf("of a pool with one free address, the VMs get %+v", list)
	}
	for _, wrong := range []string{"198.51.100.65/30", "10.0.0.0/8", "2001:db8::/64", "web"} {
		if _, err := (&Config{Pool: []string{wrong}}).pool(); err == nil {
			t.Errorf("%s is taken as a pool", wrong)
		}
	}
}

// TestAnAddressIsGivenOnce: two nodes with the same pool choose the same address at the same moment. Links of the same VM may share one.
func TestAnAddressIsGivenOnce(t *testing.T) {
	second := &state.Second{Address: netip.MustParseAddr("198.51.100.65")}
	first, later, renewed := linktest.LinkTo(9, "n1", 1), linktest.LinkTo(8, "n2", 2), linktest.LinkTo(10, "n2", 3)
	first.VM, later.VM, renewed.VM = "vm-1", "vm-2", "vm-2"
	first.Second, later.Second, renewed.Second = second, second, second
	unique := uniqueSeconds([]state.StoredLink{first, later, renewed})
	if unique[0].Second != nil || unique[1].Second == nil || unique[2].Second == nil {
		t.Errorf("the links have the addresses %v, %v and %v", unique[0].Second, unique[1].Second, unique[2].Second)
	}
}

// TestASecondAddressStaysInItsNetwork: a VM that migrates on does not take along the address of the network that it leaves.
func TestASecondAddressStaysInItsNetwork(t *testing.T) {
	f := apitest.New(t)
	f.RunVM("vm-1", "web", "n2", "192.0.2.7")
	l := linktest.LinkTo(7, "n2", 1)
	l.VM, l.MACs = "vm-1", []fsm.MAC{apitest.MAC("vm-1")}
	l.Second = &state.Second{Address: netip.MustParseAddr("198.51.100.65"), Bridge: "br0"}
	f.Apply(state.LinkKind.Put(l.ID(), l.Link, nil))
	for node, want := range map[string]bool{"n2": true, "n3": false} {
		m := &mover{node: featuretest.Node(f, feature.Node{ID: node, Links: links.New(slog.New(slog.DiscardHandler))})}
		homes, err := m.homes(t.Context(), feature.Guest{ID: "vm-1", NICs: []fsm.NIC{{MAC: apitest.MAC("vm-1")}}}, &outcome{})
		if err != nil || len(homes) != 1 || homes[0].Second != nil != want {
			t.Errorf("on %s the VM gets the links %+v, %v", node, homes, err)
		}
	}
}
