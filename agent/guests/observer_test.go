package guests

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestANodeWithoutAnInventory: such a node waits for no guests, so the kernel may unblock interfaces that an earlier agent blocked.
func TestANodeWithoutAnInventory(t *testing.T) {
	b := newBench(t)
	o := newObserver(b, alone{}, nil)
	if !b.enforcer.Local().Reported || o.Unreadable() != "" {
		t.Errorf("the kernel waits for guests: %t; can't be read: %q", !b.enforcer.Local().Reported, o.Unreadable())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := o.Run(ctx); err != nil {
		t.Error(err)
	}
}

// alone is a fleet in which the node hears no other node.
type alone struct{ Fleet }

// Members implements Fleet.
func (alone) Members() []fsm.Member { return nil }

// Announce implements Fleet.
func (alone) Announce(fsm.Sighting) {}

// newObserver returns an observer of node n1 that counts a VM as removed as soon as the hypervisor does not list it.
func newObserver(b *bench, f Fleet, d inventory.Driver) *Observer {
	log := slog.New(slog.DiscardHandler)
	l := links.New(log)
	o := New(Options{
		Node: "n1", Store: b.store, CaughtUp: b.caughtUp, Fleet: f, Kernel: b.enforcer, Binder: NewBinder(b.store, l, b.enforcer.SetLocal),
		Driver: d,
		Links:  l, Networks: func() map[string]string { return nil }, Logger: log,
	})
	o.removedAfter = 0
	return o
}

// newQuietObserver returns an observer of node n1 with a report that the test sets.
func newQuietObserver(b *bench, vms []inventory.VM, arrived ...string) *Observer {
	o := newObserver(b, alone{}, nil)
	o.known, o.plugged, o.silent = true, func(tap string) bool { return tap == "plugged0" }, func(node string) bool { return node == "dead" }
	inventory.Sort(vms)
	o.report, o.vms = inventory.Report{VMs: vms, Arrived: arrived}, vms
	for _, id := range arrived {
		o.claims[id] = true
	}
	return o
}

func vm(id string, phase fsm.Phase) inventory.VM {
	return inventory.VM{ID: id, Name: id, Kind: "netns", Phase: phase, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "tap-" + id}}}
}

func observed(b *bench, node, id string, phase fsm.Phase, epoch uint64) {
	b.t.Helper()
	v := vm(id, phase)
	b.apply(fsm.ObserveVM{ID: id, Name: id, Kind: "netns", Node: node, Phase: phase, NICs: v.NICs, Epoch: epoch})
}

func TestWhatANodeClaims(t *testing.T) {
	type claim struct {
		phase fsm.Phase
		epoch uint64
	}
	tests := map[string]struct {
		history func(b *bench)
		vms     []inventory.VM
		arrived []string
		want    []claim // of vm1
	}{
		"a VM that nobody knows": {
			func(*bench) {}, []inventory.VM{vm("vm1", fsm.PhaseRunning)}, nil, []claim{{fsm.PhaseRunning, 1}},
		},
		"a VM that the view has here already": {
			func(b *bench) { observed(b, "n1", "vm1", fsm.PhaseRunning, 3) },
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, []string{"vm1"}, nil,
		},
		"a VM that arrives from another node": {
			func(b *bench) { observed(b, "n2", "vm1", fsm.PhaseRunning, 3) },
			[]inventory.VM{vm("vm1", fsm.PhaseIncoming)}, []string{"vm1"}, []claim{{fsm.PhaseIncoming, 4}},
		},
		"a VM in flight to here that now runs": {
			func(b *bench) {
				observed(b, "n2", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n1", "vm1", fsm.PhaseIncoming, 4)
			},
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, []string{"vm1"}, []claim{{fsm.PhaseRunning, 4}},
		},
		"a VM that has left and is claimed by the other node": {
			func(b *bench) {
				observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n2", "vm1", fsm.PhaseRunning, 4)
			},
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, nil, nil, // still listed here, but not as a new arrival
		},
		"a VM in flight from here": {
			func(b *bench) {
				observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n2", "vm1", fsm.PhaseIncoming, 4)
			},
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, []string{"vm1"}, nil,
		},
		"a VM in flight from here to a node that has died": {
			func(b *bench) {
				observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
				observed(b, "dead", "vm1", fsm.PhaseIncoming, 4)
			},
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, nil, []claim{{fsm.PhaseRunning, 5}},
		},
		"a VM whose flight to here was called off": {
			func(b *bench) {
				observed(b, "n2", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n1", "vm1", fsm.PhaseIncoming, 4)
			},
			nil, nil, []claim{{fsm.PhaseGone, 4}},
		},
		"a VM that vanished": {
			func(b *bench) { observed(b, "n1", "vm1", fsm.PhaseRunning, 3) }, nil, nil, []claim{{fsm.PhaseRemoved, 3}},
		},
		"a VM that was reported as stopped when it vanished": {
			func(b *bench) {
				observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n1", "vm1", fsm.PhaseGone, 3)
			}, nil, nil, []claim{{fsm.PhaseRemoved, 3}},
		},
		"a VM that is known to be gone": {
			func(b *bench) {
				observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n1", "vm1", fsm.PhaseRemoved, 3)
			}, nil, nil, nil,
		},
		"a VM that its hypervisor forgot although it runs": {
			func(b *bench) {
				b.apply(fsm.ObserveVM{ID: "vm1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 3, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "plugged0"}}})
			}, nil, nil, nil,
		},
		"a VM that is gone, and whose interface another one has now": {
			func(b *bench) {
				for _, id := range []string{"vm1", "vm2"} {
					b.apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 3, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "plugged0"}}})
				}
			}, []inventory.VM{{ID: "vm2", Phase: fsm.PhaseRunning, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "plugged0"}}}}, nil,
			[]claim{{fsm.PhaseRemoved, 3}},
		},
		"a VM that was moved here while it was stopped": {
			func(b *bench) {
				observed(b, "n2", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n2", "vm1", fsm.PhaseRemoved, 3)
			}, []inventory.VM{vm("vm1", fsm.PhaseStopped)}, nil, []claim{{fsm.PhaseStopped, 4}},
		},
		"a VM that runs here although it stopped elsewhere": {
			func(b *bench) {
				observed(b, "n2", "vm1", fsm.PhaseRunning, 3)
				observed(b, "n2", "vm1", fsm.PhaseStopped, 3)
			},
			[]inventory.VM{vm("vm1", fsm.PhaseRunning)}, nil, []claim{{fsm.PhaseRunning, 4}},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			tt.history(b)
			var got []claim
			for _, op := range newQuietObserver(b, tt.vms, tt.arrived...).decide(b.store.View(), time.Now()) {
				obs, ok := op.(fsm.ObserveVM)
				if !ok || obs.ID != "vm1" || obs.Node != "n1" {
					t.Fatalf("unexpected op %#v", op)
				}
				got = append(got, claim{obs.Phase, obs.Epoch})
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("proposes %v, want %v", got, tt.want)
			}
		})
	}
}

// TestTheInventoryNamesTheOwner: a new VM has its owner from its first log entry on. If the inventory does not know the owner, the one in
// the registry stays.
func TestTheInventoryNamesTheOwner(t *testing.T) {
	b := newBench(t)
	of := func(owner string) inventory.VM {
		v := vm("vm1", fsm.PhaseRunning)
		v.Owner = owner
		return v
	}
	o := newQuietObserver(b, []inventory.VM{of("acct-1")}, "vm1")
	see := func(vms ...inventory.VM) (ops []fsm.Op) {
		t.Helper()
		o.vms, o.dirty = vms, nil
		ops = o.decide(b.store.View(), time.Now())
		for _, op := range ops {
			b.apply(op)
		}
		return ops
	}
	owned := func(want string, proposals int, ops []fsm.Op) {
		t.Helper()
		if vm, _ := b.store.View().VM("vm1"); vm.Owner != want || len(ops) != proposals {
			t.Errorf("the owner is %q after %d proposals, want %q after %d", vm.Owner, len(ops), want, proposals)
		}
	}
	owned("acct-1", 2, see(of("acct-1")))
	owned("acct-1", 0, see(of("acct-1")))
	owned("acct-1", 0, see(of("opennebula:7"))) // a platform only fills a gap, or changes its own account
	b.apply(fsm.DeclareVM{ID: "vm1"})
	owned("opennebula:7", 1, see(of("opennebula:7")))
	owned("opennebula:8", 1, see(of("opennebula:8")))
	owned("acct-2", 1, see(of("acct-2")))
	b.apply(fsm.DeclareVM{ID: "vm1", Owner: "acct-3"})
	owned("acct-2", 1, see(of("acct-2")))
	b.apply(fsm.DeclareVM{ID: "vm1", Owner: "acct-3"})
	owned("acct-3", 0, see(of("")))
	observed(b, "n2", "vm1", fsm.PhaseRunning, 9)
	owned("acct-3", 0, see(of("acct-1"))) // the VM runs on n2 now, and this node only has an old definition of it
}

// TestABlockOfAnAccountInACodePageCutsItsVMAlone: the names of two accounts are not in UTF-8, and the third looks like the escaped form of
// the first. A block of one account must not cut off the VMs of the others.
func TestABlockOfAnAccountInACodePageCutsItsVMAlone(t *testing.T) {
	b := newBench(t)
	accounts := map[string]string{"vm1": "\xc8\xe2\xe0\xed\xee\xe2", "vm2": "\xcf\xe5\xf2\xf0\xee\xe2",
		"vm3": `\\xC8\\xE2\\xE0\\xED\\xEE\\xE2`}
	var vms []inventory.VM
	for id, account := range accounts {
		v, err := inventory.Parse([]byte(`{"id": "` + id + `", "owner": "` + account + `", "phase": "running"}`))
		if err != nil {
			t.Fatal(err)
		}
		vms = append(vms, v)
	}
	o := newQuietObserver(b, vms, "vm1", "vm2", "vm3")
	for _, op := range o.decide(b.store.View(), time.Now()) {
		b.apply(op)
	}
	first, _ := b.store.View().VM("vm1")
	b.apply(fsm.AddBlock{Target: fsm.Target{Account: first.Owner}})
	for id := range accounts {
		vm, known := b.store.View().VM(id)
		if applying := known && len(b.store.View().ApplyingTo(vm)) > 0; !known || applying != (id == "vm1") {
			t.Errorf("%s of the account %s: known %t, blocked %t", id, vm.Owner, known, applying)
		}
	}
}

// TestASourceMayEndLate: on Proxmox VE, the QEMU of the source can outlive a migration by minutes.
func TestASourceMayEndLate(t *testing.T) {
	b := newBench(t)
	observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
	leaving := vm("vm1", fsm.PhaseRunning)
	leaving.Leaving = true
	o := newQuietObserver(b, []inventory.VM{leaving})
	observed(b, "n2", "vm1", fsm.PhaseRunning, 4)
	if text, ops := o.RunningTwice(), o.decide(b.store.View(), time.Now().Add(10*twiceAfter)); text != "" || len(ops) != 0 {
		t.Errorf("the observer says %q, and proposes %v", text, ops)
	}
}

// TestAVMThatRunsTwiceIsTold: a VM was copied to another node with its id. It must not seem to migrate all the time. As a VM can run on
// both nodes for some seconds of a live migration, the observer proposes nothing until twiceAfter has passed.
func TestAVMThatRunsTwiceIsTold(t *testing.T) {
	b := newBench(t)
	observed(b, "n1", "vm1", fsm.PhaseRunning, 3)
	original := vm("vm1", fsm.PhaseRunning)
	original.Owner = "acct-1"
	o := newQuietObserver(b, []inventory.VM{original})
	if s := o.RunningTwice(); s != "" {
		t.Errorf("a VM that runs here alone: %q", s)
	}
	observed(b, "n2", "vm1", fsm.PhaseRunning, 4)
	if s := o.RunningTwice(); !strings.Contains(s, "VM vm1 runs on n1 (vm1) and on n2 (vm1)") {
		t.Errorf("it says %q", s)
	}
	b.apply(fsm.DeclareVM{ID: "vm1", Owner: "acct-2"}) // this is the owner of the copy
	known, _ := b.store.View().VM("vm1")
	since := known.Migration.ChangedAt
	if ops := o.decide(b.store.View(), since.Add(2*time.Second)); len(ops) != 0 {
		t.Errorf("while the hypervisor may still end the VM at its source, the observer proposes %v", ops)
	}
	for _, op := range o.decide(b.store.View(), since.Add(twiceAfter)) {
		b.apply(op)
	}
	known, _ = b.store.View().VM("vm1")
	if known.Migration.Phase != fsm.MigrationSettled || known.Node != "n2" || known.Owner != "acct-2" {
		t.Errorf("it is on %s, belongs to %s, and its migration is %s", known.Node, known.Owner, known.Migration.Phase)
	}
	if s := o.RunningTwice(); s == "" {
		t.Error("the migration was settled, and the problem is no longer reported although the VM still runs on both nodes")
	}
	b.apply(fsm.ObserveVM{ID: "vm1", Node: "n2", Phase: fsm.PhaseRemoved, Epoch: 4})
	o.dirty = nil
	for _, op := range o.decide(b.store.View(), since.Add(time.Minute)) {
		b.apply(op)
	}
	if known, _ = b.store.View().VM("vm1"); known.Node != "n1" || known.State != fsm.VMRunning || o.RunningTwice() != "" {
		t.Errorf("after the copy was removed it is %s on %s: %q", known.State, known.Node, o.RunningTwice())
	}
}

// TestWhatIsProposedIsThenShown: after a report was written to the state, in whatever form, the next comparison must find nothing new.
// Otherwise the observer would propose it for ever.
func TestWhatIsProposedIsThenShown(t *testing.T) {
	b := newBench(t)
	odd := vm("vm1", fsm.PhaseRunning)
	odd.Name = "bad\x00name\n"
	odd.NICs = []fsm.NIC{{MAC: fsm.MAC{4, 9}, Tap: "b"}, {MAC: fsm.MAC{2, 9}, Tap: "a"}}
	o := newQuietObserver(b, []inventory.VM{odd}, "vm1")
	ops := o.decide(b.store.View(), time.Now())
	if len(ops) != 1 {
		t.Fatalf("proposes %v", ops)
	}
	b.apply(ops[0])
	if further := o.decide(b.store.View(), time.Now()); len(further) != 0 {
		got, _ := b.store.View().VM("vm1")
		t.Errorf("proposes again %+v; the view has %+v", further, got)
	}
}

func TestARefusedVMDoesNotHideTheOthers(t *testing.T) {
	b := newBench(t)
	var vms []inventory.VM
	for i := range observeBatch + 1 {
		v := vm(fmt.Sprintf("vm-%04d", i), fsm.PhaseRunning)
		if i == 0 {
			v.NICs = make([]fsm.NIC, fsm.MaxNICs+1)
		}
		vms = append(vms, v)
	}
	o := newQuietObserver(b, vms)
	o.propose = func(_ context.Context, c fsm.Command) (fsm.Result, error) {
		data, err := fsmtest.Marshal(c)
		if err != nil {
			return fsm.Result{}, err
		}
		res, err := b.store.ApplyBatch([]fsm.Entry{{Index: b.store.View().Index() + 1, Data: data}})
		return res[0], err
	}
	err := o.proposeOnce(t.Context())
	if refused := (*fsm.Error)(nil); !errors.As(err, &refused) {
		t.Errorf("the refusal is not reported: %v", err)
	}
	if n := b.store.View().CountVMs(); n != observeBatch {
		t.Errorf("%d VMs are known, want all %d but the refused one", n, observeBatch)
	}
}

// TestOnlyWhatChangedIsCompared: the first comparison covers all VMs. After that, a report or an event causes only the VMs that it concerns
// to be compared.
func TestOnlyWhatChangedIsCompared(t *testing.T) {
	synctest.Test(t, testOnlyWhatChangedIsCompared)
}

func testOnlyWhatChangedIsCompared(t *testing.T) {
	b := newBench(t)
	o := newQuietObserver(b, []inventory.VM{vm("vm1", fsm.PhaseRunning), vm("vm2", fsm.PhaseRunning), vm("vm3", fsm.PhaseRunning)})
	decided := func() (ids []string) {
		o.mu.Lock()
		defer o.mu.Unlock()
		for _, op := range o.decide(b.store.View(), time.Now()) {
			b.apply(op)
			seen := op.(fsm.ObserveVM)
			ids = append(ids, string(seen.Phase)+" "+seen.ID)
		}
		return ids
	}
	want := func(what string, ids ...string) {
		t.Helper()
		if got := decided(); !slices.Equal(got, ids) {
			t.Errorf("%s: proposed %v, want %v", what, got, ids)
		}
	}
	want("the first report", "running vm1", "running vm2", "running vm3")
	changed := vm("vm2", fsm.PhaseRunning)
	changed.NICs = []fsm.NIC{{MAC: fsm.MAC{2, 7}, Tap: "tap7"}}
	o.onReport(inventory.Report{VMs: []inventory.VM{vm("vm1", fsm.PhaseRunning), changed, vm("vm3", fsm.PhaseRunning)}})
	if len(o.dirty) != 1 {
		t.Errorf("one VM changed, %v are compared", o.dirty)
	}
	want("one changed", "running vm2")
	o.onReport(inventory.Report{VMs: []inventory.VM{vm("vm1", fsm.PhaseRunning), changed}})
	want("one is gone", "removed vm3")

	go o.followView(t.Context(), b.store.Watch(b.store.View().Index()))
	synctest.Wait()                               // it has begun
	observed(b, "n2", "vm9", fsm.PhaseRunning, 1) // does not concern this node
	observed(b, "n1", "vm8", fsm.PhaseRunning, 1) // another node claims that the VM is here
	b.eventually("the event of vm8 is seen", func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		_, other := o.dirty["vm9"]
		_, ours := o.dirty["vm8"]
		return ours && !other
	})
	want("what is said to be here and is not", "removed vm8")
}

// TestAMissingVMKeepsItsAddressesForAWhile: a VM that is missing may have migrated while it was switched off, and start on another node at
// any moment.
func TestAMissingVMKeepsItsAddressesForAWhile(t *testing.T) {
	b := newBench(t)
	b.apply(fsm.ObserveVM{ID: "vm1", Node: "n1", Phase: fsm.PhaseStopped, Epoch: 3})
	o := newQuietObserver(b, nil)
	o.removedAfter = time.Hour
	if ops := o.decide(b.store.View(), time.Now()); len(ops) != 0 {
		t.Errorf("at once it proposes %v", ops)
	}
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
	o.away = func() bool { return true }
	o.removedAfter, o.missing["vm1"] = time.Second, time.Now().Add(-blockedRemovedAfter/2)
	if ops := o.decide(b.store.View(), time.Now()); len(ops) != 0 {
		t.Errorf("it is blocked, and may be on a node that is away: %v", ops)
	}
	o.missing["vm1"] = time.Now().Add(-time.Hour)
	ops := o.decide(b.store.View(), time.Now())
	if len(ops) != 1 || ops[0].(fsm.ObserveVM).Phase != fsm.PhaseRemoved {
		t.Errorf("later it proposes %v", ops)
	}
}

// TestTwoContainersBehindOneInterface: interfaces of routed containers have neither a hardware address nor a tap. They are distinguished by
// their addresses, and the registry accepts them.
func TestTwoContainersBehindOneInterface(t *testing.T) {
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	vm := inventory.VM{ID: "ct-101", Name: "ct-101", Kind: "openvz", Phase: fsm.PhaseRunning, NICs: []fsm.NIC{{Addresses: []netip.Addr{a, b}}}}
	known := &fsm.VM{ID: "ct-101", Name: "ct-101", Kind: "openvz", Node: "n", State: fsm.VMRunning,
		NICs: []fsm.NIC{{Addresses: []netip.Addr{a, b}}}}
	if !shows(known, vm, "n") {
		t.Error("the registry never agrees with the inventory")
	}
}

// TestAStoppedVMIsBoundToItsOwnTapAlone: its addresses may be in use elsewhere by now.
func TestAStoppedVMIsBoundToItsOwnTapAlone(t *testing.T) {
	mac, addr := fsm.MAC{2, 1}, netip.MustParseAddr("192.0.2.1")
	vm := inventory.VM{ID: "ct-101", Phase: fsm.PhaseStopped,
		NICs: []fsm.NIC{{Addresses: []netip.Addr{addr}}, {MAC: mac, Tap: "veth101.0", Addresses: []netip.Addr{addr}}}}
	if got := boundHere(vm); len(got) != 1 || got[0].Tap != "veth101.0" || got[0].MAC != mac || len(got[0].Addresses) > 0 {
		t.Errorf("%+v", got)
	}
	vm.NICs = vm.NICs[:1]
	if got := boundHere(vm); len(got) > 0 {
		t.Errorf("%+v", got)
	}
}
