package gate

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// bed is a node whose kernel follows a state that the test writes.
type bed struct {
	*gates
	*testnet.Net
	t      *testing.T
	kernel *nft.Table
	dir    string
	now    time.Time
	store  *fsm.Store
	index  uint64
	nics   map[string][]fsm.NIC
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{t: t, dir: t.TempDir(), now: time.Now(), Net: testnet.New(t), store: fsm.NewStore(), nics: map[string][]fsm.NIC{
		"vm-1": {{MAC: fsm.MAC{2, 1}, Tap: "vnet1", Network: fsm.NetworkBridge}},
		"vm-2": {{MAC: fsm.MAC{2, 2}, Tap: "vnet2", Network: fsm.NetworkBridge}},
		"vm-3": {{MAC: fsm.MAC{2, 3}, Tap: "rt0", Network: fsm.NetworkRouted}},
	}}
	for id, nics := range b.nics {
		b.apply(fsm.ObserveVM{ID: id, NICs: nics, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	}
	b.restart()
	return b
}

// restart does what a restart of the agent does.
func (b *bed) restart() {
	all := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	b.t.Cleanup(func() { _ = all.Close() })
	b.gates, b.kernel = newGates(func() time.Time { return b.now }), all.Open("gate")
	featuretest.Open(b.t, b.gates, restrict.Options{Kernel: b.kernel, Dir: b.dir, Now: func() time.Time { return b.now }})
}

func (b *bed) apply(op fsm.Op) fsm.Result {
	b.t.Helper()
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Now(), Actor: "test", Op: op})
	if err != nil {
		b.t.Fatal(err)
	}
	b.index++
	res, err := b.store.ApplyBatch([]fsm.Entry{{Index: b.index, Data: data}})
	if err != nil || res[0].Err != nil {
		b.t.Fatal(err, res[0].Err)
	}
	return res[0]
}

func (b *bed) sync() {
	b.t.Helper()
	featuretest.Sync(b.t, b.gates, featuretest.Current(b.store.View(), b.nics))
}

// reconcile brings the kernel to the state, and lets new gates close.
func (b *bed) reconcile() {
	b.t.Helper()
	b.sync()
	b.now = b.now.Add(learnTime)
	b.sync()
}

// closed returns the interfaces at which the kernel has a closed gate.
func (b *bed) closed() []string {
	b.t.Helper()
	sets, err := b.kernel.Elements(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	return slices.Collect(maps.Keys(maps.Collect(sets[setClosed].All())))
}

// TestAGateKeepsClientsAndDropsTheFlood floods a VM with connection requests. Busy and idle connections go on, new clients get through, and
// no packet of another VM is lost.
func TestAGateKeepsClientsAndDropsTheFlood(t *testing.T) {
	for vm, v6 := range map[string]bool{"vm-1": false, "vm-3": true} {
		t.Run(vm, func(t *testing.T) {
			b := newBed(t)
			victim := map[string]*testnet.Endpoint{"vm-1": b.Blocked, "vm-3": b.Routed}[vm]
			to := map[bool]netip.Addr{false: victim.V4, true: victim.V6}[v6]
			victim.Echoes(t, 443)
			busy, idle, innocent := b.Outside.Connects(t, to, 443), b.Outside.Connects(t, to, 443), b.Innocent.Connects(t, to, 443)
			reached := victim.CountSYN(t, 443)

			stop := b.Outside.FloodSYN(t, to, 443)
			b.apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: vm, Kind: "syn_flood"}, 0))
			b.reconcile() // the VM's connections are learned from now on
			testnet.Transfers(t, "before the gate", busy)
			block := b.apply(fsm.AddBlock{Target: fsm.Target{VM: vm}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 50}}}).Block
			b.reconcile()
			before, began := reached(), time.Now()
			for i := range 5 {
				testnet.Transfers(t, "a connection during the flood", busy, innocent, b.Outside.Connects(t, to, 443))
				if i == 2 {
					testnet.Transfers(t, "an idle connection", idle)
				}
			}
			// Packets between the other endpoints must all arrive. testnet.Check can't test that here: it also sends to the victim, more at once
			// than the gate lets through.
			var lost []*testnet.Flow
			for _, f := range b.EveryPath() {
				if f.To != victim && f.From != victim {
					f.Send(200)
					lost = append(lost, f)
				}
			}
			for _, f := range lost {
				f.Arrived(t, f.Sent)
			}
			passed, seconds := reached()-before, time.Since(began).Seconds()
			if allowed := 50 + 2*50*(seconds+1); float64(passed) > allowed {
				t.Errorf("%d requests reached the VM in %.1f s, want at most %.0f", passed, seconds, allowed)
			}
			if d, err := b.Discarded(t.Context(), vm); err != nil || len(d) != 1 || d[0].Packets < 100 {
				t.Errorf("discarded: %+v, %v", d, err)
			}
			b.restart()
			b.sync()
			b.is(true, "after a new start of the agent") // it must not open again to learn
			testnet.Transfers(t, "after a new start of the agent", busy, idle)
			stop()
			b.apply(fsm.LiftBlock{ID: block.ID})
			b.apply(fsm.DeleteObject{Kind: incident.Object, ID: "i1"})
			b.reconcile()
			b.Check(t, "after the end")
			if b.Status().Active {
				t.Error("the kernel still has a gate")
			}
		})
	}
}

// TestUDPClientsOfAGate: clients that the VM has answered lose nothing, and a flood that it does not answer is dropped.
func TestUDPClientsOfAGate(t *testing.T) {
	b := newBed(t)
	client, answer, flood := b.Flow(b.Outside, b.Blocked, false), b.Flow(b.Blocked, b.Outside, false), b.Flow(b.Innocent, b.Blocked, false)
	b.apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "vm-1", Kind: "udp_flood"}, 0))
	b.reconcile()
	client.Send(1)
	answer.Send(1)
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 10}}})
	b.reconcile()
	flood.Send(1000)
	client.Send(1000)
	client.Arrived(t, client.Sent)
	if n := flood.To.Received(flood.ID); n > 50 {
		t.Errorf("%d packets that the VM does not answer have passed", n)
	}
}

// TestAGateGoesOnWhenTheVMHasLeft for another segment: the gate then stands before the link to this VM, and not before the link to another
// one. It still knows the clients that the VM has answered here.
func TestAGateGoesOnWhenTheVMHasLeft(t *testing.T) {
	b := newBed(t)
	client, answer, flood := b.Flow(b.Outside, b.Blocked, false), b.Flow(b.Blocked, b.Outside, false), b.Flow(b.Innocent, b.Blocked, false)
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 10}}})
	b.reconcile()
	answer.Send(1)
	answer.Arrived(t, 1)
	for _, command := range []string{"link set vnet1 down", "link set vnet1 name pv7", "link set pv7 up"} { // vnet1 plays the link to the VM
		b.Host.NS.Run("ip", strings.Fields(command)...)
	}
	for id, vm := range map[string]string{"7": "vm-1", "8": "vm-2"} {
		data := fmt.Sprintf(`{"vm":%q,"home":{"node":"n1","bridge":"br0"},"away":{"node":"n2"}}`, vm)
		b.apply(fsm.PutObject{Kind: shared.LinkName, ID: id, Data: data})
	}
	delete(b.nics, "vm-1")
	b.reconcile()
	if !slices.Equal(b.closed(), []string{"pv7"}) {
		t.Errorf("gates are closed at %v", b.closed())
	}
	wait.Until(t, "the bridge forwards to the link", func() bool { client.Send(1); return client.To.Received(client.ID) > 0 })
	before := client.Lost()
	flood.Send(1000)
	client.Send(1000)
	client.Arrived(t, client.Sent-before)
	if n := flood.To.Received(flood.ID); n > 50 {
		t.Errorf("%d packets of the flood cross the link", n)
	}
}
