package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/testutil/cputime"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

func registrarOf(state *fsmtest.State) *registrar {
	return &registrar{
		log: slog.New(slog.DiscardHandler), store: state.Store, routes: new(routes.Tracker),
		generation: func() uint64 { return 1 }, taps: func() map[string]bool { return nil },
	}
}

// TestNextHopsAreProtected: the next hops in all routing tables and multipath routes are protected. A guest is not, unless the default
// route or a peer lies behind it.
func TestNextHopsAreProtected(t *testing.T) {
	ns, state := nstest.New(t), fsmtest.New(t)
	for _, line := range []string{
		"link set lo up", "link add up0 type bridge", "link set up0 up",
		"addr add 10.0.0.9/24 dev up0", "addr add fd00::9/64 dev up0 nodad",
		"route add default via 10.0.0.1",
		"route add 192.0.2.0/24 nexthop via 10.0.0.2 nexthop via 10.0.0.3",
		"route add default via 10.0.0.4 table 100",
		"-6 route add default via fd00::1 table 100",
		"route add 198.51.100.0/29 via 10.0.0.50",  // a customer's own subnet
		"route add 198.51.100.8/29 via 10.0.0.51",  // a customer only claims that its VM has this next hop's address
		"route add 198.51.100.16/29 via 10.0.0.52", // a router in a VM
		"route add default via 10.0.0.52 table 101",
		"route add 198.51.100.24/29 via 10.0.0.53", // a peer is behind this VM
		"route add 198.51.0.0/16 via 10.0.0.50",    // contains the peer, but is not the route to it
		"route add 2001:db8:1::/48 via fd00::1:1",  // in a declared prefix
		"route add 2001:db8:2::/48 via fd00::2:1",  // in an assigned prefix
		"route add 2001:db8:3::/48 via fd00::3:1",  // only allowed
	} {
		ns.IP(line)
	}
	for i, network := range []string{"", fsm.NetworkHint, "", ""} {
		vm := fmt.Sprintf("vm%d", i)
		state.Apply(fsm.DeclareVM{ID: vm, Owner: "acct"})
		state.Apply(fsm.ObserveVM{ID: vm, Name: vm, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{
			{MAC: fsm.MAC{2, 0, 0, 0, 0, byte(i)}, Network: network, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(50 + i)})}},
		}})
	}
	state.Apply(fsm.DeclareVM{ID: "vm0", Owner: "acct", Addresses: []netip.Prefix{netip.MustParsePrefix("fd00::1:0/112")}})
	state.Apply(fsm.AssignAddresses{ID: "vm0", Source: fsm.SourceHypervisor, Assignments: []fsm.Assignment{
		{Prefix: netip.MustParsePrefix("fd00::2:0/112"), Use: fsm.UseOnNIC},
		{Prefix: netip.MustParsePrefix("fd00::3:0/112"), Use: fsm.UseAllowed},
	}})
	state.Apply(fsm.AssignAddresses{ID: "vm0", Source: fsm.SourceBilling, Assignments: []fsm.Assignment{
		{Prefix: netip.MustParsePrefix("10.0.0.2/32"), Use: fsm.UseOnNIC}, // a typo, which must not end the router's protection
	}})
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n2", Membership: fsm.Membership{Address: "198.51.100.25:7420"}}})
	r := registrarOf(state)
	r.cfg.Node.ID = "n1"
	defer func() { _ = r.routes.Close() }()
	var n fsm.Node
	if err := ns.Do(func() (err error) {
		if n, err = r.self(); err == nil {
			_, err = r.addGateways(&n, state.View())
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(n.AssignableGateways), "[10.0.0.2 10.0.0.3 10.0.0.51 fd00::3:1]"; got != want {
		t.Errorf("assignable gateways: %s, want %s", got, want)
	}
	var got []string
	for _, a := range n.Gateways {
		got = append(got, a.String())
	}
	if want := "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.51 10.0.0.52 10.0.0.53 fd00::1 fd00::3:1"; strings.Join(got, " ") != want {
		t.Errorf("protected next hops: %s, want %s", got, want)
	}
	if want := []netip.Addr{netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("fd00::9")}; !slices.Equal(n.Addresses, want) {
		t.Errorf("own addresses %v, want %v", n.Addresses, want)
	}
}

func TestADeclaredGatewayWakesTheRegistrar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := fsmtest.New(t)
		n := &fsm.Node{AssignableGateways: []netip.Addr{netip.MustParseAddr("192.0.2.9")}}
		for declared, want := range map[string]time.Duration{"192.0.2.0/29": registrarInterval, "192.0.2.8/29": 0} {
			index, began := state.View().Index(), time.Now()
			state.Apply(fsm.DeclareVM{ID: "vm1", Addresses: []netip.Prefix{netip.MustParsePrefix(declared)}})
			registrarOf(state).awaitRound(t.Context(), n, index)
			if got := time.Since(began); got != want {
				t.Errorf("%s: the next round begins after %v, want %v", declared, got, want)
			}
		}
	})
}

func TestAnEntryThatAnOldLogCanNotStoreIsNotProposedAgain(t *testing.T) {
	state, gateways := fsmtest.New(t), []netip.Addr{netip.MustParseAddr("192.0.2.9")}
	state.Format = 14 // the last one without assignable gateways
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Gateways: gateways}})
	r := registrarOf(state)
	r.propose = func(context.Context, fsm.Command) (fsm.Result, error) {
		return fsm.Result{}, errors.New("it was proposed")
	}
	if err := r.register(t.Context(), fsm.Node{ID: "n1", Gateways: gateways, AssignableGateways: gateways}); err != nil {
		t.Error(err)
	}
}

// TestAddressesAreAskedForOnce: on a node with many interfaces, reading all addresses must cost about as much as one list of the
// interfaces, not one list for each.
func TestAddressesAreAskedForOnce(t *testing.T) {
	ns, state := nstest.New(t), fsmtest.New(t)
	const guests = 300
	var lines strings.Builder
	for i := range guests {
		fmt.Fprintf(&lines, "link add fwln%di0 type veth peer name fwpr%dp0\n", 100+i, 100+i)
	}
	batch := filepath.Join(t.TempDir(), "links")
	if err := os.WriteFile(batch, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	ns.IP("-batch " + batch)
	fastest := func(f func() error) time.Duration {
		least := time.Hour
		for range 5 {
			begin := cputime.Used()
			if err := f(); err != nil {
				t.Fatal(err)
			}
			least = min(least, cputime.Used()-begin)
		}
		return least
	}
	err := ns.Do(func() error {
		one := fastest(func() error { _, err := netlink.LinkList(); return err })
		self := fastest(func() error { _, err := registrarOf(state).self(); return err })
		t.Logf("a list of %d interfaces takes %v, this node's own addresses %v", 2*guests, one, self)
		if self > 10*one {
			t.Errorf("this node's own addresses take %v, a list of all interfaces %v", self, one)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
