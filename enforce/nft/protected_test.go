package nft

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestProtectedPrefixes blocks prefixes around the node's address before the node is registered. Once it is, the node must be reachable
// again, and nothing else in the prefixes.
func TestProtectedPrefixes(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS)
	store, compiler := fsm.NewStore(), enforce.NewCompiler()
	index := uint64(0)
	commit := func(ops ...fsm.Op) {
		t.Helper()
		index++
		data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(1, 0), Actor: "test", Op: fsm.Batch{Ops: ops}})
		if err != nil {
			t.Fatal(err)
		}
		results, err := store.ApplyBatch([]fsm.Entry{{Index: index, Data: data}})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range results[0].Items {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		if err := k.Apply(t.Context(), compiler.Reset(store.View(), enforce.Local{})); err != nil {
			t.Fatal(err)
		}
	}
	commit(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("10.7.0.0/24")}},
		fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("fd07::/64")}})
	management := b.Flow(b.Outside, b.Host, false)
	management.Send(20)
	time.Sleep(20 * time.Millisecond)
	if n := b.Host.Received(management.ID); n != 0 {
		t.Errorf("the whole network is blocked, and %d packets reached the node", n)
	}
	host, err := fsm.ParseMAC("52:54:00:00:07:01")
	if err != nil {
		t.Fatal(err)
	}
	commit(fsm.PutNode{Node: fsm.Node{ID: "n1", Addresses: []netip.Addr{b.Host.V4, b.Host.V6}, MACs: []fsm.MAC{host}}})
	b.Check(t, "the node guarded", b.Blocked, b.Innocent)
	// If a guest claims the node's IP and hardware addresses, the node must still be reachable.
	commit(fsm.ObserveVM{ID: "evil", Kind: "netns", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
		NICs: []fsm.NIC{{MAC: host, Addresses: []netip.Addr{b.Host.V4, b.Host.V6}}}},
		fsm.AddBlock{Target: fsm.Target{VM: "evil"}})
	b.Check(t, "a thief blocked", b.Blocked, b.Innocent)
}
