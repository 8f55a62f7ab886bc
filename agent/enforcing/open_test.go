package enforcing

import (
	"errors"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// TestOpenNICs: a block of a guest that can't be enforced here is not reported in force.
func TestOpenNICs(t *testing.T) {
	b := newBench(t, 0)
	store := b.store
	good, bad := fsm.NIC{MAC: fsm.MAC{2, 1}, Tap: "vnet1", Network: fsm.NetworkBridge},
		fsm.NIC{MAC: fsm.MAC{2, 2}, Network: fsm.NetworkHostdev}
	other := good
	other.MAC[1] = 3 // if both VMs had one hardware address, a block of one would cut off the other
	nics := map[string][]fsm.NIC{"v1": {good}, "v2": {other, bad}}
	var blocks []*fsm.Block
	for _, vm := range []string{"v1", "v2"} {
		b.apply(fsm.DeclareVM{ID: vm, Owner: "acct-" + vm})
		b.apply(fsm.ObserveVM{ID: vm, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics[vm]})
		b.apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-" + vm}, Reason: "abuse"})
	}
	for active := range store.View().Blocks("") {
		blocks = append(blocks, active)
	}
	if len(blocks) != 2 {
		t.Fatalf("%d blocks", len(blocks))
	}
	for _, active := range blocks {
		why := openNICs(store.View(), active, maps.All(nics), nil)
		if open := active.Target.Account == "acct-v2"; open != strings.Contains(why, fsm.NetworkHostdev) {
			t.Errorf("block of %s: %q", active.Target.Account, why)
		}
		if why := openNICs(store.View(), active, maps.All(nics), map[string]error{"vnet1": errors.New("no CAP_BPF")}); !strings.Contains(why,
			"no CAP_BPF") {
			t.Errorf("block of %s: %q", active.Target.Account, why)
		}
	}
}

// TestUnidentified checks that a node does not confirm a block on a local VM without a known interface or address.
func TestUnidentified(t *testing.T) {
	b := newBench(t, 0)
	b.apply(fsm.ObserveVM{ID: "bare", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "bare"}, Reason: "abuse"})
	for active := range b.store.View().Blocks("") {
		if why := unidentified(b.store.View(), active, "n1"); !strings.Contains(why, "no interface") {
			t.Errorf("on its node: %q", why)
		}
		if why := unidentified(b.store.View(), active, "n2"); why != "" {
			t.Errorf("on another node: %q", why)
		}
		b.apply(fsm.DeclareVM{ID: "bare", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}})
		if why := unidentified(b.store.View(), active, "n1"); why != "" {
			t.Errorf("with an address: %q", why)
		}
	}
}

func TestAFilterIsOpenWhereItsRulesMissPackets(t *testing.T) {
	view := fsm.NewStore().View()
	from := fsm.Terms{From: &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}}
	for _, op := range []fsm.Op{
		fsm.ObserveVM{ID: "ct", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}, fsm.DeclareVM{ID: "ct", Owner: "ann"},
		fsm.AddBlock{Target: fsm.Target{ToVM: "ct"}, Terms: from},
		fsm.AddBlock{Target: fsm.Target{ToAccount: "ann"}, Terms: from},
		fsm.AddBlock{Target: fsm.Target{ToAccount: "bob"}, Terms: from},
	} {
		view = view.After(fsm.Command{Actor: "test", Time: time.Unix(1, 0), Op: op, Format: fsm.Format})
	}
	local := enforce.Local{Devices: enforce.MapOf(map[string][]fsm.Device{"ct": {{Name: "ssh", Type: "proxy", Listen: "tcp:192.0.2.1:22"}}})}
	for id, want := range map[string]bool{"b1": true, "b2": true, "b3": false} {
		b, _ := view.Block(id)
		if why := openDevices(view, b, local); (why != "") != want {
			t.Errorf("the block on %s is open because of %q", b.Target, why)
		}
	}
	if b, _ := view.Block("b1"); unidentified(view, b, "n1") == "" {
		t.Error("the block is in force for a VM without a known interface")
	}
}
