package enforcing

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/canary"
	"github.com/palisade/palisade/fsm"
)

func TestABlockReachesTheKernelAndALiftLeavesIt(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	close(b.caughtUp)
	blk := b.block("198.51.100.7/32")
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("198.51.100.7/32") {
		t.Fatal("reported in force, and the kernel does not contain it")
	}
	r, err := b.enforcer.receipt(t.Context(), blk)
	if err != nil || !r.Enforced || r.Index != b.index || r.Packets != 1 {
		t.Errorf("receipt %+v, %v", r, err)
	}
	lifted := b.apply(fsm.LiftBlock{ID: blk.ID}).Block
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("198.51.100.7/32") {
		t.Error("lifted, and still in the kernel")
	}
	r, err = b.enforcer.receipt(t.Context(), lifted)
	if err != nil || !r.Enforced || r.Packets != 1 {
		t.Errorf("a lifted block forgets what it dropped: %+v, %v", r, err)
	}
}

// TestANodeAloneKnowsWhatItDrops checks receipts without a leader. The node removes nothing from its kernel then, so it can confirm a
// block, but not a lift.
func TestANodeAloneKnowsWhatItDrops(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	blk := b.block("198.51.100.7/32")
	b.eventually("a receipt", func() bool {
		r, err := b.enforcer.receipt(t.Context(), blk)
		return err == nil && r.Enforced && !r.At.IsZero()
	})
	if !b.kernel.HasPrefix("198.51.100.7/32") {
		t.Error("reported in force, and the kernel does not contain it")
	}
	lifted := b.apply(fsm.LiftBlock{ID: blk.ID}).Block
	if r, err := b.enforcer.receipt(t.Context(), lifted); err != nil || r.Enforced {
		t.Errorf("the lift is reported in force: %+v, %v", r, err)
	}
}

// TestANoteLeavesAReceiptAsItWas: a block is in force since the kernel first had it. Later changes of its note or its end do not change
// that.
func TestANoteLeavesAReceiptAsItWas(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	close(b.caughtUp)
	b.block("198.51.100.6/32") // the loop compares the whole state once; after that, it receives single changes
	b.waitEnforced(b.index)
	blk := b.block("198.51.100.7/32")
	b.waitEnforced(b.index)
	before, err := b.enforcer.receipt(t.Context(), blk)
	if err != nil {
		t.Fatal(err)
	}
	note, end := "asked twice", time.Unix(1_000, 0)
	changed := b.apply(fsm.PatchBlock{ID: blk.ID, Note: &note, EndsAt: &end, Confirm: true}).Block
	b.waitEnforced(b.index)
	if after, err := b.enforcer.receipt(t.Context(), changed); err != nil || after != before {
		t.Errorf("%+v, %v, before %+v", after, err, before)
	}
	lifted := b.apply(fsm.LiftBlock{ID: blk.ID}).Block
	b.waitEnforced(b.index)
	if after, err := b.enforcer.receipt(t.Context(), lifted); err != nil || !after.At.After(before.At) || after.Index != b.index {
		t.Errorf("lifted: %+v, %v", after, err)
	}
}

// TestTheStateIsCompiledOnce checks that a node with many blocks does not compile them all a second time when it learns its own addresses.
func TestTheStateIsCompiledOnce(t *testing.T) {
	b := newBench(t, 0)
	b.enforcer.begun = false
	b.block("198.51.100.7/32")
	b.run()
	b.eventually("the loop has the state", func() bool { return b.enforcer.Alive(t.Context()) == nil })
	if b.kernel.Attempts() != 0 || b.enforcer.resets() != 0 {
		t.Fatal("compiled before this node's own addresses were known")
	}
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Guards = []netip.Prefix{netip.MustParsePrefix("198.51.100.8/32")} })
	b.enforcer.Begin()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if n := b.enforcer.resets(); n != 1 || !b.kernel.HasPrefix("198.51.100.7/32") {
		t.Errorf("compiled %d times, want once; the block is in the kernel: %t", n, b.kernel.HasPrefix("198.51.100.7/32"))
	}
}

// A second block on the same target shares the kernel element and its counter. It must not report the packets that the first block dropped.
func TestANewBlockStartsWithItsOwnPackets(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	close(b.caughtUp)
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.block("198.51.100.6/32") // the loop compares the whole state once; after that, it receives single changes
	b.waitEnforced(b.index)
	old := b.block("198.51.100.7/32")
	b.waitEnforced(b.index)
	b.kernel.More.Store(500)
	young := b.block("198.51.100.7/32")
	b.waitEnforced(b.index)
	b.kernel.More.Store(507)
	packets := func(blk *fsm.Block) uint64 {
		r, err := b.enforcer.receipt(t.Context(), blk)
		if err != nil {
			t.Fatal(err)
		}
		return r.Packets
	}
	if o, y := packets(old), packets(young); o != 508 || y != 7 {
		t.Errorf("the old block dropped %d, want 508; the new one %d, want 7", o, y)
	}
	lifted := b.apply(fsm.LiftBlock{ID: young.ID}).Block
	b.waitEnforced(b.index)
	if y := packets(lifted); y != 7 {
		t.Errorf("lifted, the new block dropped %d, want 7", y)
	}
}

// TestDiscardedPacketsOfANetwork: packets that are discarded because the VM's own network is blocked count for the VM. Those of a block on
// a wider network do not, because other VMs may be in it.
func TestDiscardedPacketsOfANetwork(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	close(b.caughtUp)
	b.apply(fsm.DeclareVM{ID: "vm1", Addresses: []netip.Prefix{netip.MustParsePrefix("2001:db8:7::/64")}})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	b.block("2001:db8:7::/60")
	b.waitEnforced(b.index)
	if all, err := b.enforcer.Discarded(t.Context(), "vm1"); err != nil || len(all) != 1 || all[0].Packets != 1 {
		t.Errorf("%+v, %v", all, err)
	}
}

// TestAForgottenBlockLeavesNothing adds, lifts and forgets a block in one batch of changes, as a node that catches up receives them.
func TestAForgottenBlockLeavesNothing(t *testing.T) {
	b := newBench(t, 0)
	blk := b.block("198.51.100.7/32")
	lifted := b.apply(fsm.LiftBlock{ID: blk.ID}).Block
	events := []*fsm.Event{{Type: fsm.EventBlockAdded, Block: blk}, {Type: fsm.EventBlockLifted, Block: lifted},
		{Type: fsm.EventBlockForgotten, Block: lifted}}
	view := b.store.View()
	b.enforcer.compile(t.Context(), batch{view: view, events: events})
	b.enforcer.record(&pending{view: view, events: events}, "")
	if len(b.enforcer.since) != 0 || len(b.enforcer.final) != 0 {
		t.Errorf("kept %v and %v", b.enforcer.since, b.enforcer.final)
	}
}

func TestAStateOlderThanTheKernelChangesNothing(t *testing.T) {
	// The kernel enforces index 5. The state was restored at index 1. It has a block that index 3 lifted, and lacks the one that index 5
	// added.
	b := newBench(t, 5, "203.0.113.5/32")
	old := b.block("198.51.100.1/32")
	b.run()
	b.enforcer.SetLocal(func(l *enforce.Local) { l.NICs = enforce.Map[[]fsm.NIC]{} }) // this makes the loop run once more
	b.apply(fsm.DeclareVM{ID: "vm1"})
	b.eventually("the loop has turned", func() bool { return len(b.enforcer.localCh) == 0 })
	if b.kernel.Attempts() != 0 {
		t.Fatal("an old state changed the kernel")
	}
	b.apply(fsm.LiftBlock{ID: old.ID})
	b.block("198.51.100.2/32")
	b.block("203.0.113.5/32")
	close(b.caughtUp)
	b.waitEnforced(5)
	for prefix, want := range map[string]bool{"203.0.113.5/32": true, "198.51.100.2/32": true, "198.51.100.1/32": false} {
		if b.kernel.HasPrefix(prefix) != want {
			t.Errorf("%s in the kernel: %v, want %v", prefix, !want, want)
		}
	}
}

func TestWhileCatchingUpOnlyAdds(t *testing.T) {
	b := newBench(t, 0, "203.0.113.5/32")
	b.run()
	b.block("198.51.100.1/32")
	b.eventually("the addition arrives", func() bool { return b.kernel.HasPrefix("198.51.100.1/32") })
	if !b.kernel.HasPrefix("203.0.113.5/32") {
		t.Fatal("removed what the kernel held before the state was current")
	}
	if enforced, _ := b.enforcer.Standing(); enforced != 0 {
		t.Errorf("log index %d is reported as enforced before the node has caught up", enforced)
	}
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.5/32") {
		t.Error("caught up, and the leftover is still there")
	}
}

// TestTheLoopCatchesUpItself: the state is up to date, but the loop still has an older one, from a time when an address was not blocked:
// its first block had ended, and its second had not begun. The address must stay blocked, whether the loop first receives the newer state
// or the signal that the node has caught up.
func TestTheLoopCatchesUpItself(t *testing.T) {
	for range 20 {
		b := newBench(t, 0, "203.0.113.5/32")
		b.apply(fsm.DeclareVM{ID: "vm1"})
		b.kernel.Mu.Lock()
		b.run()
		b.eventually("the loop is at the kernel", func() bool { return b.kernel.Calls.Load() > 0 })
		b.block("203.0.113.5/32")
		close(b.caughtUp)
		b.kernel.Mu.Unlock()
		b.waitEnforced(b.index)
		b.kernel.Mu.Lock()
		freed := b.kernel.Freed
		b.kernel.Mu.Unlock()
		if len(freed) > 0 {
			t.Fatalf("open for a moment: %v", freed)
		}
	}
}

// TestWhatWasStartedAloneStaysOverARestart: without a leader, the agent started a block that was due. After a restart there is a leader,
// which has not started the block yet. The kernel must keep it until then.
func TestWhatWasStartedAloneStaysOverARestart(t *testing.T) {
	b := newBench(t, 0, "203.0.113.5/32", "203.0.113.6/32")
	due := b.apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.5/32")}, StartsAt: time.Unix(1_000, 0)}).Block
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("203.0.113.5/32") {
		t.Error("a block that is due was opened")
	}
	b.apply(fsm.FireBlock{ID: due.ID, Revision: due.Revision, At: time.Unix(1_000, 0)})
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("203.0.113.5/32") || b.kernel.HasPrefix("203.0.113.6/32") {
		t.Errorf("once it has started the kernel holds %v", b.kernel.Elements)
	}
}

func TestAFleetOlderThanTheKernelKeepsAndSaysSo(t *testing.T) {
	b := newBench(t, 500, "203.0.113.5/32")
	b.run()
	b.block("198.51.100.1/32")
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("203.0.113.5/32") || !b.kernel.HasPrefix("198.51.100.1/32") {
		t.Error("after the store was replaced, the kernel lost an element that it had, or did not get the new one")
	}
	if _, problem := b.enforcer.Standing(); problem == "" {
		t.Error("nobody is told that the kernel holds more than the fleet knows")
	}
}

func TestAFailedChangeIsKeptAndTriedAgain(t *testing.T) {
	b := newBench(t, 0)
	b.run()
	close(b.caughtUp)
	b.block("198.51.100.1/32")
	b.waitEnforced(b.index)
	b.kernel.SetFail(errors.New("ENOBUFS"))
	blk := b.block("198.51.100.2/32")
	b.eventually("the failure is reported", func() bool { _, p := b.enforcer.Standing(); return p != "" })
	if r, _ := b.enforcer.receipt(t.Context(), blk); r.Enforced {
		t.Error("gave a receipt for what the kernel refused")
	}
	b.block("198.51.100.3/32")
	b.kernel.SetFail(nil)
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("198.51.100.2/32") || !b.kernel.HasPrefix("198.51.100.3/32") {
		t.Error("the failed change was lost")
	}
	if _, p := b.enforcer.Standing(); p != "" {
		t.Errorf("problem still reported: %s", p)
	}
}

func TestALocalGuestsTapIsBoundAtOnce(t *testing.T) {
	b := newBench(t, 0)
	b.apply(fsm.DeclareVM{ID: "vm1"})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	b.enforcer.SetLocal(func(l *enforce.Local) {
		l.NICs = enforce.MapOf(map[string][]fsm.NIC{"vm1": {{Tap: "tap1", MAC: fsm.MAC{2, 0, 0, 0, 0, 1}}}})
	})
	b.eventually("tap and MAC are in the kernel without any commit", func() bool {
		b.kernel.Mu.Lock()
		defer b.kernel.Mu.Unlock()
		_, tap := b.kernel.Elements[enforce.Element{Tap: "tap1"}]
		_, mac := b.kernel.Elements[enforce.Element{MAC: fsm.MAC{2, 0, 0, 0, 0, 1}}]
		return tap && mac
	})
}

// TestWhatIsToldLateIsJudgedLater: the hypervisor reports a blocked guest between two steps of the loop. The second step was compiled
// without this report, so it must not remove the guest's elements from the kernel.
func TestWhatIsToldLateIsJudgedLater(t *testing.T) {
	b := newBench(t, 0)
	tap := enforce.Element{Tap: "tap1"}
	b.kernel.Elements[tap] = struct{}{}
	b.apply(fsm.DeclareVM{ID: "vm1"})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	p := pending{view: b.store.View(), want: map[enforce.Element]bool{}, leftover: maps.Clone(b.kernel.Elements), unknown: unknownElements{},
		caughtUp: true}
	for _, reported := range []bool{false, true} {
		b.enforcer.merge(&p, b.enforcer.compile(t.Context(), batch{view: p.view, reset: !reported}))
		b.enforcer.SetLocal(func(l *enforce.Local) {
			l.Reported, l.NICs = true, enforce.MapOf(map[string][]fsm.NIC{"vm1": {{Tap: "tap1", MAC: fsm.MAC{2, 0, 0, 0, 0, 1}}}})
		})
		if err := b.enforcer.push(t.Context(), &p); err != nil {
			t.Fatal(err)
		}
	}
	if _, present := b.kernel.Elements[tap]; !present || len(b.kernel.Freed) > 0 {
		t.Errorf("held %t, removed meanwhile: %v", present, b.kernel.Freed)
	}
}

// TestAllAreToldTheSame: several goroutines change what the node knows about itself, and all watchers receive the same last value.
func TestAllAreToldTheSame(t *testing.T) {
	b := newBench(t, 0)
	var lastSeen string
	b.enforcer.OnLocal(func(l enforce.Local) { lastSeen = l.Node })
	for range 500 {
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() { b.enforcer.SetLocal(func(l *enforce.Local) { l.Node = strconv.Itoa(i) }) })
		}
		wg.Wait()
		if node := b.enforcer.Local().Node; node != lastSeen {
			t.Fatalf("the last value is %s, but the last one that the watcher received is %s", node, lastSeen)
		}
	}
}

// TestWhatIsKeptBackDelaysNothing: the chain of a treatment must stay as long as an element refers to it. That must not delay other
// changes.
func TestWhatIsKeptBackDelaysNothing(t *testing.T) {
	b := newBench(t, 0)
	mac := fsm.MAC{2, 0, 0, 0, 0, 1}
	b.apply(fsm.ObserveVM{ID: "vm1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: mac, Tap: "tap1"}}})
	present := b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}}).Block
	local := enforce.Local{Node: "n1", NICs: enforce.MapOf(map[string][]fsm.NIC{"vm1": {{MAC: mac, Tap: "tap1"}}})}
	before := enforce.NewCompiler() // computes what an earlier agent process left in the kernel
	before.Reset(b.store.View(), local)
	for el := range before.Elements() {
		b.kernel.Elements[el] = struct{}{}
	}
	b.apply(fsm.LiftBlock{ID: present.ID})
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	b.block("198.51.100.1/32")
	b.waitEnforced(b.index)
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.eventually("all of it is gone", func() bool {
		b.kernel.Mu.Lock()
		defer b.kernel.Mu.Unlock()
		return len(b.kernel.Elements) == 1
	})
}

// TestATapIsBlockedUntilItsGuestIsReported: the kernel blocks the taps of two guests when the agent starts, and the hypervisor answers
// late. One tap belongs to another guest by now. The other one stays blocked until the hypervisor reports that its guest has gone.
func TestATapIsBlockedUntilItsGuestIsReported(t *testing.T) {
	b := newBench(t, 0)
	contains := func(tap string) bool {
		b.kernel.Mu.Lock()
		defer b.kernel.Mu.Unlock()
		_, ok := b.kernel.Elements[enforce.Element{Tap: tap}]
		return ok
	}
	b.kernel.Elements[enforce.Element{Tap: "tap1"}], b.kernel.Elements[enforce.Element{Tap: "tap2"}] = struct{}{}, struct{}{}
	b.apply(fsm.DeclareVM{ID: "vm1"})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	b.enforcer.SetLocal(func(l *enforce.Local) {
		l.NICs = enforce.MapOf(map[string][]fsm.NIC{"vm2": {{Tap: "tap2", MAC: fsm.MAC{2, 0, 0, 0, 0, 2}}}})
	})
	b.eventually("the tap of another guest is free", func() bool { return !contains("tap2") })
	if !contains("tap1") {
		t.Error("a tap was freed before anybody said that its guest has gone")
	}
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.eventually("the tap of a guest that has gone is free", func() bool { return !contains("tap1") })
}

// TestALiftIsConfirmedOnceItsTapIsFree: the kernel has blocked a tap since before the start. Only the hypervisor, which answers late, knows
// whose tap that is.
func TestALiftIsConfirmedOnceItsTapIsFree(t *testing.T) {
	for _, target := range []fsm.Target{{VM: "vm1"}, {Account: "shop"}} {
		b := newBench(t, 0)
		b.kernel.Elements[enforce.Element{Tap: "tap1"}] = struct{}{}
		b.apply(fsm.ObserveVM{ID: "vm1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: fsm.MAC{2, 0, 0, 0, 0, 1}, Tap: "tap1"}}})
		b.apply(fsm.DeclareVM{ID: "vm1", Owner: "shop"})
		other := b.block("198.51.100.1/32")
		blk := b.apply(fsm.AddBlock{Target: target}).Block
		b.run()
		close(b.caughtUp)
		lifted, alsoLifted := b.apply(fsm.LiftBlock{ID: blk.ID}).Block, b.apply(fsm.LiftBlock{ID: other.ID}).Block
		b.waitEnforced(b.index)
		if r, err := b.enforcer.receipt(t.Context(), lifted); err != nil || r.Enforced || !strings.Contains(r.Open, "tap1") {
			t.Errorf("%v: the kernel still blocks the tap, but the receipt of the lift is %+v, %v", target, r, err)
		}
		if r, err := b.enforcer.receipt(t.Context(), alsoLifted); err != nil || !r.Enforced {
			t.Errorf("%v: the lift of the other block, which is on an address and has no tap, has the receipt %+v, %v", target, r, err)
		}
		b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
		b.eventually("the lift is confirmed", func() bool {
			r, err := b.enforcer.receipt(t.Context(), lifted)
			return err == nil && r.Enforced && r.Open == ""
		})
	}
}

func TestAProtectedPrefixOfThisNodeIsFreedBeforeCatchingUp(t *testing.T) {
	// The kernel still drops a prefix that contains a peer's address now. The node may need this peer to catch up, so it must unblock the
	// address before.
	b := newBench(t, 0, "198.51.100.0/24")
	b.apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.0/24")}})
	b.run()
	peer := netip.MustParsePrefix("198.51.100.1/32")
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Guards = []netip.Prefix{peer} })
	b.eventually("the peer's address is free", func() bool { return !b.kernel.HasPrefix("198.51.100.0/24") })
	if !b.kernel.HasPrefix("198.51.100.128/25") {
		t.Error("the rest of the prefix was opened with it")
	}
}

// TestANodesOwnAddressIsFreedByAnOlderState: the node has got an address that its own kernel drops. The node's state is older than the
// kernel's. It can't become newer, because the kernel drops the leader's answers to this address.
func TestANodesOwnAddressIsFreedByAnOlderState(t *testing.T) {
	b := newBench(t, 500, "198.51.100.0/24", "198.51.100.0/28", "203.0.113.5/32")
	b.run()
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Guards = []netip.Prefix{netip.MustParsePrefix("198.51.100.10/32")} })
	b.eventually("its address is free", func() bool { return !b.kernel.HasPrefix("198.51.100.0/24") })
	for _, kept := range []string{"198.51.100.128/25", "198.51.100.11/32", "203.0.113.5/32"} {
		if !b.kernel.HasPrefix(kept) {
			t.Errorf("%s was opened with it", kept)
		}
	}
	if b.kernel.HasPrefix("198.51.100.0/28") || b.kernel.Index != 500 {
		t.Errorf("at log index %d the kernel holds %v", b.kernel.Index, b.kernel.Elements)
	}
	// Once the node has caught up, the state decides whether the prefix is blocked.
	b.block("198.51.100.0/24")
	b.index = 500
	b.block("203.0.113.6/32")
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if !b.kernel.HasPrefix("198.51.100.128/25") || !b.kernel.HasPrefix("198.51.100.11/32") || b.kernel.HasPrefix("203.0.113.5/32") ||
		len(b.kernel.Elements) != 9 {
		t.Errorf("caught up, it holds %v", b.kernel.Elements)
	}
}

// TestTheCanarysElementsStay: the elements of the canary are in the kernel from the start. They are not taken for leftovers, and a block on
// the same address does not remove them when it ends.
func TestTheCanarysElementsStay(t *testing.T) {
	b := newBench(t, 0, "100::7061:6c/128")
	b.enforcer.canary = canary.Elements()
	close(b.caughtUp)
	b.run()
	present := func(what string) {
		t.Helper()
		b.kernel.Mu.Lock()
		defer b.kernel.Mu.Unlock()
		for _, el := range canary.Elements() {
			if _, ok := b.kernel.Elements[el]; !ok {
				t.Errorf("%s: %v is not in the kernel", what, el)
			}
		}
	}
	block := b.block("100::7061:6c/128")
	b.waitEnforced(block.Index)
	present("blocked")
	lifted := b.apply(fsm.LiftBlock{ID: block.ID})
	b.waitEnforced(lifted.Index)
	present("lifted")
	if _, ok := b.kernel.Elements[enforce.Element{Tap: "palcan1"}]; !ok {
		t.Error("the canary's interface palcan1 is not in the kernel")
	}
}

// TestALoopThatHangsIsNotAlive: the enforcer answers only while its loop runs.
func TestALoopThatHangsIsNotAlive(t *testing.T) {
	b := newBench(t, 0)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := b.enforcer.Alive(ctx); err == nil {
		t.Error("alive, and does not run")
	}
	b.run()
	if err := b.enforcer.Alive(t.Context()); err != nil {
		t.Error(err)
	}
}
