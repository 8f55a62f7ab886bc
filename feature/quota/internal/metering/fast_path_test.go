package metering

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/replay"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

var fastPathSeeds = flag.Uint64("fast-path-seeds", 8, "how many random states TestFastPathChangesNothing tries")

func randomLayout(r *rand.Rand, n *replay.Node) layout {
	l := layout{macs: map[string]fsm.MAC{}}
	for _, p := range []string{"10.0.0.0/8", "fc00::/7"} {
		l.networks = append(l.networks, fsm.Network{Prefix: netip.MustParsePrefix(p)})
	}
	for range r.IntN(10) {
		l.networks = append(l.networks, fsm.Network{Prefix: replay.Prefix(r), Shared: r.IntN(2) == 0})
	}
	slices.SortStableFunc(l.networks, func(a, b fsm.Network) int { return b.Prefix.Bits() - a.Prefix.Bits() })
	for i, port := range replay.Ports()[1:] { // vnet1 belongs to no VM, but its name begins like that of one
		nic := restrict.NICMatch{Key: restrict.ByInterface, Element: port}
		switch r.IntN(6) {
		case 0:
			nic.Key, nic.Element = restrict.BySharedIPv4, port+" . 10.7.0.2"
		case 1, 2:
			nic.Network, nic.Device = replay.Pick(r, fsm.NetworkMacvtap, fsm.NetworkOpenVSwitch), n.Index[port]
		}
		l.macs[port], _ = fsm.ParseMAC(replay.MAC(r))
		if r.IntN(8) > 0 {
			l.counted = append(l.counted, nic)
		}
		if r.IntN(4) == 0 {
			closed := ruleTerms{Direction: replay.Pick(r, fsm.In, fsm.Out, fsm.Both), Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 80}}}
			l.limits = append(l.limits, limit{closed, restrict.Set{Name: fmt.Sprint("b", i), Matches: []restrict.NICMatch{nic}}})
		}
	}
	return l
}

// entersGeneralRules reports whether a rule of a base chain is one of those that follow the fast path.
func entersGeneralRules(rule string) bool {
	return strings.Contains(rule, "@"+allNICs) && strings.Contains(rule, " goto ")
}

// tablesWith returns the tables with only some of the rules that packets meet first. The dynamic sets get the given size.
func tablesWith(l layout, size uint32, keep func(rule string) bool) []table.Table {
	tables := l.tables()
	for _, t := range tables {
		for i, c := range t.Chains {
			if c.Hook != "" || strings.HasPrefix(c.Name, "device_") {
				t.Chains[i].Rules = slices.DeleteFunc(slices.Clone(c.Rules), func(rule string) bool {
					return !keep(rule) && !strings.Contains(rule, restrict.VLAN0)
				})
			}
		}
		for i, s := range t.Sets {
			t.Sets[i].Size = min(s.Size, size)
		}
	}
	return tables
}

func TestFastPathChangesNothing(t *testing.T) {
	n := replay.New(t)
	kernel := nft.NewTables(nft.Options{NetNS: n.FD})
	t.Cleanup(func() { _ = kernel.Close() })
	driver := kernel.Open("traffic")
	run := func(tables []table.Table, frames []replay.Frame) (results []string, counts map[string]enforce.Counter) {
		if err := errors.Join(driver.Apply(t.Context()), driver.Apply(t.Context(), tables...)); err != nil {
			t.Fatal(err)
		}
		results, counts = n.Replay(frames), map[string]enforce.Counter{}
		for _, s := range tables[0].Sets { // also the dynamic ones, which must have learned the same addresses
			counters, err := driver.Counters(t.Context(), s.Name)
			if err != nil {
				t.Fatal(err)
			}
			for element, c := range counters {
				counts[s.Name+" "+element] = c
			}
		}
		return results, counts
	}
	countedFast := map[string]uint64{}
	for seed := range *fastPathSeeds {
		t.Log("seed", seed)
		r := rand.New(rand.NewPCG(seed, 0))
		l, frames, size := randomLayout(r, n), replay.Frames(t, r, 2000), replay.Pick[uint32](r, 6, 1000)
		n.Netfilter(r.IntN(2) == 0)
		want, wantCounts := run(tablesWith(l, size, entersGeneralRules), frames)
		got, counts := run(tablesWith(l, size, func(string) bool { return true }), frames)
		replay.Compare(t, frames, got, want)
		if !maps.Equal(counts, wantCounts) {
			t.Fatalf("the fast path counts\n%v, want\n%v", counts, wantCounts)
		}
		n.ReloadRuleset()
		l.limits = nil
		_, counts = run(tablesWith(l, size, func(rule string) bool { return !entersGeneralRules(rule) }), frames)
		for name, c := range counts {
			countedFast[strings.Fields(name)[0]] += c.Packets
		}
	}
	for _, set := range []string{"sent_tap", "got_tcp_tap", "got_other_tap"} {
		if countedFast[set] < 50 {
			t.Errorf("the fast path alone has counted only %d packets in %s", countedFast[set], set)
		}
	}
}

func TestFastPathFitsWithAnyNumberOfNetworks(t *testing.T) {
	kernel := nft.NewTables(nft.Options{NetNS: testnet.NewNamespace(t).FD})
	t.Cleanup(func() { _ = kernel.Close() })
	driver := kernel.Open("traffic")
	l := layout{counted: []restrict.NICMatch{{Key: restrict.ByInterface, Element: "vnet1"}}}
	for i := range 50 {
		for _, format := range []string{"10.%d.0.0/16", "fd%02d::/16"} {
			l.networks = append(l.networks, fsm.Network{Prefix: netip.MustParsePrefix(fmt.Sprintf(format, i))})
		}
		if err := driver.Apply(t.Context(), l.tables()...); err != nil {
			t.Fatalf("with %d networks: %v", len(l.networks), err)
		}
	}
}

func TestFastPathHasNoNeedlessTests(t *testing.T) {
	l := layout{counted: []restrict.NICMatch{{Key: restrict.ByInterface, Element: "vnet1"}}}
	for family, wantSkip := range map[table.Family]bool{table.Bridge: true, table.Inet: true, table.Netdev: false} {
		for _, d := range restrict.Directions(fsm.Both) {
			rules := l.fastPath(family, d, l.counted)
			if strings.Contains(rules[0], `"vne*"`) != wantSkip {
				t.Errorf("the first rule of the family %s is %q", family, rules[0])
			}
			for _, rule := range rules {
				if strings.Contains(rule, "@"+allNICs) != strings.Contains(rule, "update @") {
					t.Errorf("%q: want a lookup of the NIC only before an update", rule)
				}
			}
		}
	}
}

func TestOtherInterfacesAreSkippedByName(t *testing.T) {
	named := func(names ...string) (nics []restrict.NICMatch) {
		for _, name := range names {
			nics = append(nics, restrict.NICMatch{Key: restrict.ByInterface, Element: name})
		}
		return nics
	}
	var many []string
	for i := range maxPrefixes + 1 {
		many = append(many, fmt.Sprintf("%03dvm", i))
	}
	shared := restrict.NICMatch{Key: restrict.BySharedIPv4, Element: "venet0 . 10.7.0.2"}
	atBoot := restrict.NICMatch{Key: restrict.ByMAC, Element: "52:54:00:00:00:02"}
	kernel := nft.NewTables(nft.Options{NetNS: testnet.NewNamespace(t).FD})
	t.Cleanup(func() { _ = kernel.Close() })
	driver := kernel.Open("traffic")
	for _, c := range []struct {
		nics []restrict.NICMatch
		want string
	}{
		{named("tap100i0", "veth300i0", "tap200i0"), `oifname != "tap*" oifname != "vet*" accept`},
		{append(named("a", "b+1"), shared), `oifname != "a*" oifname != "b*" oifname != "ven*" accept`},
		{append(named("tap100i0"), atBoot), ""},
		{named("tap100i0", "+1"), ""},
		{named(many...), ""},
	} {
		if got := strings.Join(skipOtherInterfaces(fsm.In, c.nics), "\n"); got != c.want {
			t.Errorf("for %v, the rule is %q, want %q", c.nics, got, c.want)
		}
	}
	l := layout{counted: named(many[:maxPrefixes]...)}
	if err := driver.Apply(t.Context(), l.tables()...); err != nil {
		t.Errorf("with %d prefixes: %v", maxPrefixes, err)
	}
}

func TestRoutingHooksExistOnlyForRoutedNICs(t *testing.T) {
	b := countingBed(t)
	b.Routed.Echoes(t, 80)
	n, monitor := b.nodes["n1"], links.New(slog.New(slog.DiscardHandler))
	monitor.Set(links.Link{Index: 89, Name: "br0", Kind: "bridge"}, links.Link{Index: 90, Name: "vnet1", Master: 89})
	kernel := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = kernel.Close() })
	n.Meter = New(b.node("n1"))
	featuretest.Open(t, n.Tables, restrict.Options{Kernel: kernel.Open("trafficn1"), Dir: n.dir, Links: monitor})
	wantHooks := func(want int) {
		t.Helper()
		if got := strings.Count(b.Host.NS.Run("nft", "list", "table", "inet", "palisade_trafficn1"), " hook "); got != want {
			t.Fatalf("%d hooks for routed packets, want %d", got, want)
		}
	}
	b.run("web", "n1", "ann", bridged())
	wantHooks(0)
	own := b.visitBothFamilies()

	b.run("mail", "n1", "bob", fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, 0, 4}, Tap: "rt0", Network: fsm.NetworkBridge}) // wrongly reported
	wantHooks(2)
	own = own.Plus(b.during(b.Routed, func() { b.visit(b.Outside, b.Routed.V4) }))

	delete(n.nics, "mail")
	b.reconcile()
	wantHooks(0)
	b.wantBilled("after the hooks came and went", own)
}
