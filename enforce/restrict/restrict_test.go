//test:race one loop enforces while others wait for receipts

package restrict_test

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// mute is a restriction that drops what VMs with any block send.
var mute = restrict.Definition[struct{}]{
	Names:    restrict.Names{Table: "mute"},
	Enforces: func(*fsm.Block) bool { return true },
	Decide: func(s *restrict.State) (measures []restrict.Measure[struct{}]) {
		for _, vm := range s.VMs {
			for _, b := range s.BlocksOf(vm) {
				measures = append(measures, restrict.OfBlock(b, vm.ID, "silence", struct{}{}))
			}
		}
		return measures
	},
	Render: func(p *restrict.Plan[struct{}]) restrict.Rules {
		set := restrict.Set{Name: "muted", Counter: true}
		for _, m := range p.Measures {
			set.Matches = append(set.Matches, p.MatchesOrMACs(m.VM)...)
		}
		chain := table.Chain{Name: "sent", Hook: restrict.Hook(fsm.Out), Rules: set.Rules(fsm.Out, "drop")}
		return restrict.Rules{Tables: restrict.Everywhere(table.Table{Sets: set.Declare(), Chains: []table.Chain{chain}}, set.Matches)}
	},
}

// node runs the VMs a on tap1 and b on tap2, and has muted a.
type node struct {
	*restrict.Enforcer[struct{}]
	t      *testing.T
	ns     testnet.Namespace
	dir    string
	kernel *nft.Table
	state  *fsmtest.State
	before *fsm.View // without the block
	block  *fsm.Block
}

const macOfA = "02:00:00:00:00:61"

func nicOf(vm, tap string) []fsm.NIC { return []fsm.NIC{{MAC: fsm.MAC{0: 2, 5: vm[0]}, Tap: tap}} }

var (
	usual   = map[string][]fsm.NIC{"a": nicOf("a", "tap1"), "b": nicOf("b", "tap2")}
	swapped = map[string][]fsm.NIC{"a": nicOf("a", "tap2"), "b": nicOf("b", "tap1")}
)

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{t: t, ns: testnet.NewNamespace(t), dir: t.TempDir(), state: fsmtest.New(t)}
	for id, nics := range usual {
		n.state.Apply(fsm.ObserveVM{ID: id, NICs: nics, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	}
	n.before = n.state.View()
	n.block = n.state.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}}).Block
	n.restart()
	n.mutes("at first", n.current(), "tap1")
	return n
}

func (n *node) restart() {
	all := nft.NewTables(nft.Options{NetNS: n.ns.FD})
	n.t.Cleanup(func() { _ = all.Close() })
	n.Enforcer, n.kernel = restrict.New(mute), all.Open("mute")
	featuretest.Open(n.t, n.Enforcer, restrict.Options{Kernel: n.kernel, Dir: n.dir})
}

func (n *node) boot() error {
	n.ns.Run("nft", "flush", "ruleset")
	n.restart()
	defer n.restart()
	_, err := n.Boot(n.t.Context(), n.kernel, n.dir)
	return err
}

func (n *node) current() restrict.Change { return featuretest.Current(n.state.View(), usual) }

// leaderless is the state of a node that has not caught up.
func leaderless(view *fsm.View, nics map[string][]fsm.NIC) restrict.Change {
	c := featuretest.Current(view, nics)
	c.CaughtUp = false
	return c
}

// unreported is the state of a node whose hypervisor has not answered yet.
func unreported(view *fsm.View, nics map[string][]fsm.NIC) restrict.Change {
	c := leaderless(view, nics)
	c.Local.Reported = false
	return c
}

// mutes brings the kernel to a state, and checks which NICs it mutes then.
func (n *node) mutes(when string, c restrict.Change, want ...string) {
	n.t.Helper()
	featuretest.Sync(n.t, n.Enforcer, c)
	sets, err := n.kernel.Elements(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	matches := map[string]struct{}{}
	for name, elements := range sets {
		if strings.HasPrefix(name, "muted") {
			maps.Insert(matches, elements.All())
		}
	}
	if got := slices.Sorted(maps.Keys(matches)); !slices.Equal(got, want) {
		n.t.Errorf("%s, the kernel mutes %q, want %q", when, got, want)
	}
}

func (n *node) receipt() fsm.BlockReport {
	r := fsm.BlockReport{Enforced: true}
	n.Receipt(n.t.Context(), n.block, &r)
	return r
}

func (n *node) awaitDrift() {
	n.t.Helper()
	wait.Until(n.t, "the change is found", func() bool { return n.Check(n.t.Context()) != nil })
}

func TestABootGivesNoVMTheRestrictionOfAnother(t *testing.T) {
	n := newNode(t)
	for range 2 { // the power fails again before the node has had a leader
		if err := n.boot(); err != nil {
			t.Fatal(err)
		}
		n.mutes("after the boot", unreported(n.before, nil), macOfA)
		n.mutes("before the VMs start", leaderless(n.before, nil), macOfA)
		n.mutes("with other interfaces", leaderless(n.before, swapped), "tap2")
	}
}

func TestABootUsesOnlyAddressesThatNoOtherVMHas(t *testing.T) {
	n := newNode(t)
	n.state.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.0.0/16")}.Put())
	routed := nicOf("a", "tap1")
	routed[0].Network = fsm.NetworkRouted
	routed[0].Addresses = []netip.Addr{netip.MustParseAddr("192.168.0.2"), netip.MustParseAddr("203.0.113.7")}
	n.state.Apply(fsm.ObserveVM{ID: "a", NICs: routed, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	n.state.Apply(fsm.ObserveVM{ID: "clone", NICs: nicOf("a", "tap1"), Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
	n.mutes("while it is stopped", featuretest.Current(n.state.View(), nil))
	if err := n.boot(); err != nil {
		t.Fatal(err)
	}
	n.mutes("after the boot", unreported(n.before, nil), "203.0.113.7")
}

func TestOnlyAStateThatHasCaughtUpRemoves(t *testing.T) {
	n := newNode(t)
	n.restart()
	n.mutes("before the hypervisor answers", unreported(n.before, nil), "tap1")
	n.mutes("when the interface is another VM's", unreported(n.before, map[string][]fsm.NIC{"b": nicOf("b", "tap1")}), macOfA)
	n.mutes("with an older state", leaderless(n.before, usual), "tap1")
	n.block = n.state.Apply(fsm.LiftBlock{ID: n.block.ID}).Block
	n.state.Apply(fsm.AddBlock{Target: fsm.Target{VM: "b"}})
	n.mutes("with a newer state", leaderless(n.state.View(), usual), "tap1", "tap2")
	if r := n.receipt(); r.Enforced {
		t.Errorf("the lift has a receipt: %+v", r)
	}
	n.mutes("after catching up", n.current(), "tap2")
}

func TestAFlushIsRepairedWithoutALeader(t *testing.T) {
	n := newNode(t)
	n.restart()
	for _, c := range []restrict.Change{unreported(n.before, nil), leaderless(n.state.View(), usual)} {
		n.mutes("after a restart", c, "tap1")
		n.ns.Run("nft", "flush", "ruleset")
		n.awaitDrift()
		if r := n.receipt(); r.Enforced || r.Open == "" {
			t.Errorf("after a flush the receipt is %+v", r)
		}
		c.Reset = false
		n.mutes("after a flush", c, "tap1")
	}
	if r := n.receipt(); !r.Enforced {
		t.Errorf("after the repair the receipt is %+v", r)
	}
}

func TestWhatAFleetHasLostIsKept(t *testing.T) {
	n := newNode(t)
	for range 2 {
		n.restart()
		n.mutes("in a fleet that was set back", featuretest.Current(n.before, swapped), "tap2")
		if kept := n.Status().Kept; !strings.Contains(kept, "silence for VM a") {
			t.Errorf("the node says %q", kept)
		}
	}
}

// The saved record still has a block that was lifted.
func TestAnOutdatedRecordAddsNothing(t *testing.T) {
	n := newNode(t)
	n.state.Apply(fsm.LiftBlock{ID: n.block.ID})
	n.ns.Run("nft", "flush", "ruleset")
	n.restart()
	n.mutes("before the hypervisor answers", unreported(n.before, nil))
	n.mutes("without a leader", leaderless(n.state.View(), usual))
}

func TestABlockThatStartedWithoutALeaderDoesNotPause(t *testing.T) {
	n := newNode(t)
	starts := time.Now().Add(time.Hour)
	planned := n.state.Apply(fsm.AddBlock{Target: fsm.Target{VM: "b"}, StartsAt: starts}).Block
	started := n.current()
	started.Local.Started = map[string]struct{}{planned.ID: {}}
	n.mutes("at its start", started, "tap1", "tap2")
	n.Enforcer = restrict.New(mute)
	featuretest.Open(t, n.Enforcer, restrict.Options{Kernel: n.kernel, Dir: n.dir, Now: func() time.Time { return starts }})
	n.mutes("before the leader starts it", n.current(), "tap1", "tap2")
}

// The counters in a copy are those of the past, and must not be billed again.
func TestACopyOfTheTablesIsReplaced(t *testing.T) {
	n := newNode(t)
	saved := strings.ReplaceAll(n.ns.Run("nft", "list", "ruleset"), "packets 0 bytes 0", "packets 5 bytes 5000")
	n.ns.RunInput("flush ruleset\n"+saved, "nft", "-f", "-")
	for _, when := range []string{"before", "after"} {
		if counters, err := n.Counters(t.Context(), "muted_tap"); err != nil || counters["tap1"].Bytes != 0 {
			t.Errorf("%s the repair, the counters are %v, %v", when, counters, err)
		}
		n.mutes("after the repair", n.current(), "tap1")
	}
}

func TestTroubleWithTheDiskIsSaid(t *testing.T) {
	n := newNode(t)
	n.mutes("with other interfaces", featuretest.Current(n.state.View(), swapped), "tap2")
	if err := os.WriteFile(filepath.Join(n.dir, "restriction-mute.2"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.boot(); err == nil || !strings.Contains(err.Error(), "restriction-mute.2") {
		t.Errorf("a boot with a damaged file returns %v", err)
	}
	n.mutes("from the file before it", unreported(n.before, nil), macOfA)

	if err := os.Mkdir(filepath.Join(n.dir, "restriction-mute.new"), 0o700); err != nil {
		t.Fatal(err)
	}
	n.mutes("while nothing can be saved", n.current(), "tap1")
	if n.Status().Unsaved == "" {
		t.Error("the node does not say that the restriction is not saved")
	}
}

func TestAnotherEffectDoesNotReplaceWhatIsKept(t *testing.T) {
	n := newNode(t)
	backup := n.state.View()
	n.state.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Reason: "abuse", Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 10}}})
	n.mutes("with two blocks", n.current(), "tap1")
	n.mutes("in a fleet that was set back", featuretest.Current(backup, usual), "tap1")
	if measures := n.Plan().Measures; len(measures) != 2 {
		t.Errorf("in force are %+v", measures)
	}
}

func TestAFeaturesOwnTroubleCostsNoReceipt(t *testing.T) {
	n, troubled := newNode(t), mute
	troubled.Around = func(_ context.Context, _ *restrict.Plan[struct{}], write func() error) error {
		return errors.Join(write(), errors.New("its file can't be read"))
	}
	n.Enforcer = restrict.New(troubled)
	featuretest.Open(t, n.Enforcer, restrict.Options{Kernel: n.kernel, Dir: n.dir})
	n.mutes("all the same", featuretest.Current(n.state.View(), swapped), "tap2")
	if r, warning := n.receipt(), n.Status().Warning; !r.Enforced || !strings.Contains(warning, "can't be read") {
		t.Errorf("the receipt is %+v, and the node says %q", r, warning)
	}
}
