package antispoof

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// bed is a guard over the tables in a namespace. Anti-spoofing is on for all VMs.
type bed struct {
	*antiSpoofer
	t      testing.TB
	ns     testnet.Namespace
	dir    string
	kernel *nft.Table
	state  *fsmtest.State
	nics   map[string][]fsm.NIC
}

func antiSpooferOf(t testing.TB, n testnet.Namespace) *bed {
	t.Helper()
	b := &bed{t: t, ns: n, dir: t.TempDir(), state: fsmtest.New(t), nics: map[string][]fsm.NIC{}}
	b.state.Format = fsm.Format
	b.forAll(true)
	b.restart()
	return b
}

func (b *bed) restart() {
	all := nft.NewTables(nft.Options{NetNS: b.ns.FD})
	b.t.Cleanup(func() { _ = all.Close() })
	b.antiSpoofer, b.kernel = newAntiSpoofer(feature.Node{View: b.state.View, Log: slog.New(slog.DiscardHandler)}), all.Open("source")
	featuretest.Open(b.t, b.tables, restrict.Options{Kernel: b.kernel, Dir: b.dir})
}

func (b *bed) forAll(on bool) {
	settings := fsm.DefaultSettings()
	settings.SourceGuard = on
	b.state.Apply(fsm.PutSettings{Settings: settings})
}

// add adds a VM that is named like its interface. Its hypervisor reports the single addresses, and the prefixes are declared.
func (b *bed) add(tap, mac string, addresses ...string) {
	b.t.Helper()
	nic := fsm.NIC{Tap: tap}
	if err := nic.MAC.UnmarshalText([]byte(mac)); err != nil {
		b.t.Fatal(err)
	}
	declare := fsm.DeclareVM{ID: tap}
	for _, text := range addresses {
		if strings.Contains(text, "/") {
			declare.Addresses = append(declare.Addresses, netip.MustParsePrefix(text))
		} else {
			nic.Addresses = append(nic.Addresses, netip.MustParseAddr(text))
		}
	}
	b.state.Apply(declare)
	b.nics[tap] = []fsm.NIC{nic}
}

func (b *bed) sync() {
	b.t.Helper()
	featuretest.Sync(b.t, b.tables, featuretest.Current(b.state.View(), b.nics))
}

// only makes a VM the only one of the node.
func (b *bed) only(tap, mac string, addresses ...string) {
	b.t.Helper()
	clear(b.nics)
	b.add(tap, mac, addresses...)
	b.sync()
}

// elements returns those of a set in the kernel.
func (b *bed) elements(set string) []string {
	b.t.Helper()
	sets, err := b.kernel.Elements(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(maps.Collect(sets[set].All())))
}

func (b *bed) restricts(taps ...string) {
	b.t.Helper()
	b.sync()
	if got := b.elements(tapSet); !slices.Equal(got, taps) {
		b.t.Fatalf("restricted are %v, want %v", got, taps)
	}
}

func TestVMsAreRestrictedAsTheStateSays(t *testing.T) {
	b := antiSpooferOf(t, testnet.NewNamespace(t))
	b.add("tap0", macOwn)
	b.add("tap1", macOther)
	b.state.Apply(fsm.DeclareVM{ID: "tap1", SourceGuard: fsm.SourceOff})
	b.restricts("tap0")
	b.state.Apply(fsm.DeclareVM{ID: "tap1", SourceGuard: fsm.SourceOn})
	b.restricts("tap0", "tap1")
	b.forAll(false)
	b.restricts("tap1")
}

func TestDroppedPacketsCountFromTheStart(t *testing.T) {
	n := testnet.New(t)
	n.Blocked.NS.Run("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1") // so that the guest sends nothing by itself
	b := antiSpooferOf(t, n.Host.NS)
	b.only("vnet1", macOwn, "10.7.0.99")
	forged := n.Flow(n.Blocked, n.Outside, false)
	counts := func(want uint64) {
		t.Helper()
		wait.Succeeds(t, "the packets are counted", func() error {
			b.count(t.Context())
			if r := b.Report(t.Context(), "vnet1"); r.Packets != want {
				return fmt.Errorf("the report is %+v, want %d packets", r, want)
			}
			return nil
		})
	}
	counts(0)
	forged.Send(100)
	counts(100)
	b.restart()
	b.sync()
	counts(0)
	forged.Send(5)
	counts(5)

	n.Host.NS.Run("nft", "flush", "ruleset")
	wait.Until(t, "the flush is found", func() bool { return b.tables.Check(t.Context()) != nil })
	if r := b.Report(t.Context(), "vnet1"); r.MACs || r.Why == "" {
		t.Errorf("after a flush the report is %+v", r)
	}
	b.sync()
	forged.Send(3)
	counts(8)
}

// BenchmarkAChangeBesideManyGuests starts and stops one VM beside others.
func BenchmarkAChangeBesideManyGuests(t *testing.B) {
	for _, guests := range []int{1, 100, 1000} {
		t.Run(strconv.Itoa(guests), func(t *testing.B) {
			b := antiSpooferOf(t, testnet.NewNamespace(t))
			for i := range guests + 1 {
				high, low := i>>8, i&255
				b.add(fmt.Sprint("vnet", i), fmt.Sprintf("52:54:00:01:%02x:%02x", high, low), fmt.Sprintf("10.%d.%d.7", high, low))
			}
			b.sync()
			with := featuretest.Current(b.state.View(), b.nics)
			without := with
			without.Local.NICs = with.Local.NICs.Without("vnet0")
			for t.Loop() {
				with, without = without, with
				if err := b.tables.Sync(t.Context(), with); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
