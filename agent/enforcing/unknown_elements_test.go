package enforcing

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// formed creates a fleet in the state.
func (b *bench) formed() {
	b.apply(fsm.FormFleet{
		ID: "f1", CA: fsm.CA{ID: "c1", Certificate: []byte("der"), SealedKey: []byte("sealed")},
		GossipKey: fsm.GossipKey{ID: "g1", SealedKey: []byte("sealed")},
		Node:      fsm.Admission{ID: "n1", Format: fsm.Format, Address: "192.0.2.1:7701", Gossip: "192.0.2.1:7702", KeyHash: [32]byte{1}},
	})
}

// TestARecoveredFleetUnblocksNothing: elements of blocks that the recovery has lost stay in the kernel until an administrator releases
// them.
func TestARecoveredFleetUnblocksNothing(t *testing.T) {
	b := newBench(t, 900, "203.0.113.5/32", "203.0.113.6/32", "198.51.100.1/32")
	b.kernel.Elements[enforce.Element{Tap: "tap7"}] = struct{}{}
	b.formed()
	known := b.block("198.51.100.1/32")
	b.index = 1_000_000 // a new epoch begins beyond all earlier indexes
	b.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"})
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	problem := func() string { _, p := b.enforcer.Standing(); return p }
	if p := problem(); !strings.Contains(p, "2 elements from before epoch 2") || !strings.Contains(p, "203.0.113.5") ||
		!strings.Contains(p, "palisade settle") {
		t.Errorf("problem %q", p)
	}
	if b.kernel.Index != 900 {
		t.Errorf("the rules in the kernel have the log index %d, want 900: after a restart, the agent could not tell that they are older than the epoch", b.kernel.Index)
	}
	if _, present := b.kernel.Elements[enforce.Element{Tap: "tap7"}]; present {
		t.Error("an interface is held whose name may be another guest's")
	}
	// Blocks that the state has can be lifted. So can a new block on an element that only the kernel had.
	b.apply(fsm.LiftBlock{ID: known.ID})
	reblocked := b.block("203.0.113.6/32")
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("198.51.100.1/32") || !b.kernel.HasPrefix("203.0.113.5/32") {
		t.Error("a lifted block is still in the kernel, or an element that only the kernel knows is gone")
	}
	if p := problem(); !strings.Contains(p, "blocks 1 element from") {
		t.Errorf("problem %q", p)
	}
	b.apply(fsm.LiftBlock{ID: reblocked.ID})
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.6/32") {
		t.Error("what was blocked anew can't be lifted")
	}
	b.apply(fsm.SettleEpoch{Epoch: 2})
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.5/32") || problem() != "" || b.kernel.Index != b.index {
		t.Errorf("after it was settled: index %d, problem %q", b.kernel.Index, problem())
	}
}

// TestAProtectedPrefixFromBeforeTheStartFreesUnknownElements: a prefix that was already protected when the agent started is unblocked as
// soon as the node has caught up.
func TestAProtectedPrefixFromBeforeTheStartFreesUnknownElements(t *testing.T) {
	b := newBench(t, 900, "203.0.113.0/24")
	b.formed()
	b.index = 1_000_000
	b.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"})
	b.apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("203.0.113.64/32")})
	b.block("198.51.100.1/32")
	b.run()
	b.eventually("the kernel holds what the state does", func() bool { return b.kernel.HasPrefix("198.51.100.1/32") })
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.0/24") || !b.kernel.HasPrefix("203.0.113.128/25") {
		t.Errorf("the kernel holds %v", b.kernel.Elements)
	}
}

// TestAKernelOfAnotherFleetKeepsWhatIsUnknown: a retired node joins a younger fleet. It keeps the elements that only its kernel knows, and
// lifts the blocks that its new fleet lifts.
func TestAKernelOfAnotherFleetKeepsWhatIsUnknown(t *testing.T) {
	b := newBench(t, 900, "203.0.113.0/24", "198.51.100.9/32")
	b.formed()
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.run()
	// This block is lifted before the node has caught up. The element that was in the kernel before stays.
	before := b.block("198.51.100.9/32")
	b.apply(fsm.LiftBlock{ID: before.ID})
	close(b.caughtUp)
	known := b.block("198.51.100.1/32")
	b.waitEnforced(b.index)
	b.apply(fsm.LiftBlock{ID: known.ID})
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("198.51.100.1/32") || !b.kernel.HasPrefix("203.0.113.0/24") || !b.kernel.HasPrefix("198.51.100.9/32") {
		t.Errorf("the kernel holds %v", b.kernel.Elements)
	}
	for id, confirmed := range map[string]bool{before.ID: false, known.ID: true} {
		lifted, _ := b.store.View().Block(id)
		if r, err := b.enforcer.receipt(t.Context(), lifted); err != nil || r.Enforced != confirmed || (r.Open == "") != confirmed {
			t.Errorf("the lift of %s: %+v, %v", lifted.Target, r, err)
		}
	}
	if _, p := b.enforcer.Standing(); !strings.Contains(p, "2 elements of log index 900") || !strings.Contains(p, "203.0.113.0/24") {
		t.Errorf("problem %q", p)
	}
	b.apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("203.0.113.64/32")})
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.0/24") || !b.kernel.HasPrefix("203.0.113.128/25") || !b.kernel.HasPrefix("203.0.113.65/32") {
		t.Errorf("guarded, the kernel holds %v", b.kernel.Elements)
	}
	b.index = 1_000
	b.block("198.51.100.2/32")
	b.waitEnforced(b.index)
	if _, p := b.enforcer.Standing(); len(b.kernel.Elements) != 1 || p != "" {
		t.Errorf("at index %d the kernel holds %v, problem %q", b.index, b.kernel.Elements, p)
	}
}

// TestAKernelOfThisEpochKeepsNoUnknownElements: if the kernel's rules are from the present epoch, a restarted agent removes blocks that
// were lifted meanwhile.
func TestAKernelOfThisEpochKeepsNoUnknownElements(t *testing.T) {
	b := newBench(t, 1_000_002, "203.0.113.5/32")
	b.formed()
	b.index = 1_000_000
	b.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"})
	b.block("198.51.100.1/32")
	b.block("198.51.100.2/32")
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.5/32") {
		t.Error("a leftover of this epoch is held")
	}
	el := enforce.Element{Prefix: netip.MustParsePrefix("198.51.100.1/32")}
	if _, present := b.kernel.Elements[el]; !present {
		t.Error("a block is not held")
	}
}

// TestAProtectedPrefixFreesUnknownElements: a prefix that is protected after a recovery is unblocked at once. The addresses around it stay
// blocked until the epoch is settled, or longer if the state blocks them, too.
func TestAProtectedPrefixFreesUnknownElements(t *testing.T) {
	b := newBench(t, 900, "203.0.113.0/24", "203.0.113.0/25")
	b.formed()
	b.index = 1_000_000
	b.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"})
	known := b.block("203.0.113.0/26")
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	b.apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("203.0.113.64/32")})
	b.waitEnforced(b.index)
	if b.kernel.HasPrefix("203.0.113.0/24") || b.kernel.HasPrefix("203.0.113.0/25") || !b.kernel.HasPrefix("203.0.113.128/25") ||
		!b.kernel.HasPrefix("203.0.113.65/32") {
		t.Errorf("guarded, the kernel holds %v", b.kernel.Elements)
	}
	b.apply(fsm.SettleEpoch{Epoch: 2})
	b.waitEnforced(b.index)
	if len(b.kernel.Elements) != 1 || !b.kernel.HasPrefix("203.0.113.0/26") {
		t.Errorf("after the epoch was settled, the kernel holds %v, want only the prefix of block %s", b.kernel.Elements, known.ID)
	}
}
