package guests

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// gateBed is an observer of node n1 with its enforcer, and a hypervisor whose reports the test sets.
type gateBed struct {
	bench    *bench
	loose    atomic.Pointer[map[string]error] // interfaces on which blocks can't be enforced
	observer *Observer
	reports  chan inventory.Report
	heard    chan error // the error with which listening to a guest's tap ends

	mu       sync.Mutex
	reading  error // the error that ReadIndex returns
	proposed []string
}

// run passes the reports that the test sets to the observer, as an inventory.Driver does.
func (b *gateBed) run(ctx context.Context, report func(inventory.Report)) error {
	for {
		select {
		case r := <-b.reports:
			report(r)
		case <-ctx.Done():
			return nil
		}
	}
}

type driverFunc func(context.Context, func(inventory.Report)) error

func (f driverFunc) Run(ctx context.Context, report func(inventory.Report)) error {
	return f(ctx, report)
}

// newGateBed must be called in a synctest bubble, where time is virtual.
func newGateBed(t *testing.T) *gateBed {
	b := &gateBed{reports: make(chan inventory.Report), heard: make(chan error)}
	b.bench = newBench(t, func(o *enforcing.Options) {
		o.Loose = func() map[string]error {
			if loose := b.loose.Load(); loose != nil {
				return *loose
			}
			return nil
		}
	})
	b.bench.apply(fsm.PutAccount{ID: "nobody", Note: "x"}) // an index for the kernel to enforce
	b.bench.run()
	b.observer = newObserver(b.bench, b, driverFunc(b.run))
	b.observer.listen = func(ctx context.Context, _ string, _ fsm.MAC) error {
		select {
		case err := <-b.heard:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- b.observer.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return b
}

// Members implements Fleet.
func (b *gateBed) Members() []fsm.Member { return nil }

// Announce implements Fleet.
func (b *gateBed) Announce(fsm.Sighting) {}

// ReadIndex implements Fleet.
func (b *gateBed) ReadIndex(context.Context) (uint64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bench.store.View().Index(), b.reading
}

// Propose implements Fleet.
func (b *gateBed) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	ops := []fsm.Op{c.Op}
	if batch, ok := c.Op.(fsm.Batch); ok {
		ops = batch.Ops
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, op := range ops {
		o := op.(fsm.ObserveVM)
		b.proposed = append(b.proposed, strings.TrimSpace(fmt.Sprintf("%s %s %s", o.ID, o.Phase, o.Migration)))
		b.bench.apply(op)
	}
	return fsm.Result{}, nil
}

// apply commits an op of another node or of a caller.
func (b *gateBed) apply(ops ...fsm.Op) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, op := range ops {
		b.bench.apply(op)
	}
}

func (b *gateBed) report(vms ...inventory.VM) {
	inventory.Sort(vms)
	r := inventory.Report{VMs: vms, Arrived: inventory.Arrivals(b.last(), vms)}
	b.reports <- r
	synctest.Wait()
}

func (b *gateBed) last() []inventory.VM {
	b.observer.mu.Lock()
	defer b.observer.mu.Unlock()
	return b.observer.report.VMs
}

// expectReports compares the proposals since the last call with the wanted ones.
func (b *gateBed) expectReports(t *testing.T, when string, want ...string) {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if got := strings.Join(b.proposed, ", "); got != strings.Join(want, ", ") {
		t.Errorf("%s: proposed %q, want %q", when, got, want)
	}
	b.proposed = nil
}

func (b *gateBed) phase(t *testing.T, want string) {
	t.Helper()
	vm, ok := b.bench.store.View().VM("vm1")
	got := "unknown"
	if ok {
		got = string(vm.State) + " " + vm.Node
		if m := vm.Migration; m != nil {
			got += " " + string(m.Phase)
		}
	}
	if got != want {
		t.Errorf("vm1 is %q, want %q", got, want)
	}
}

func (b *gateBed) expect(t *testing.T, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	v := vm("vm1", "")
	v.NICs = []fsm.NIC{{MAC: fsm.MAC{2, 1}, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}}}
	return b.observer.Expect(ctx, v)
}

func elsewhere() fsm.Op {
	return fsm.ObserveVM{ID: "vm1", Name: "vm1", Kind: "netns", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1,
		NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "there"}}}
}

func TestALiveMigrationWithTheHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere(), fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
		close(b.bench.caughtUp)
		b.report()
		if err := b.expect(t, time.Second); err != nil {
			t.Fatal(err)
		}
		b.bench.kernel.Mu.Lock()
		for _, el := range []enforce.Element{{MAC: fsm.MAC{2, 1}}, {Prefix: netip.MustParsePrefix("192.0.2.7/32")}} {
			if _, ok := b.bench.kernel.Elements[el]; !ok {
				t.Errorf("let in, and the kernel does not hold %v", el)
			}
		}
		b.bench.kernel.Mu.Unlock()
		b.expectReports(t, "announced", "vm1 incoming armed")
		b.phase(t, "migrating n2 armed")
		b.report(vm("vm1", fsm.PhaseIncoming))
		b.expectReports(t, "shown")
		b.heard <- nil
		b.expectReports(t, "heard", "vm1 running")
		b.phase(t, "running n1 live")
		b.report(vm("vm1", fsm.PhaseIncoming)) // the hypervisor is late
		b.report(vm("vm1", fsm.PhaseRunning))
		b.expectReports(t, "resumed")
		// The source reports that the VM has gone. When the VM migrates back, this node is the source.
		b.apply(fsm.ObserveVM{ID: "vm1", Kind: "netns", Node: "n2", Phase: fsm.PhaseGone, Epoch: 2, Migration: fsm.MigrationSettled})
		b.phase(t, "running n1 settled")
		b.apply(fsm.ObserveVM{ID: "vm1", Name: "vm1", Kind: "netns", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 3, NICs: vm("vm1", "").NICs})
		b.expectReports(t, "while it is still listed here")
		b.report()
		b.expectReports(t, "gone", "vm1 gone settled")
		b.phase(t, "running n2 settled")
		b.report()
		time.Sleep(time.Hour)
		b.expectReports(t, "an hour later")
	})
}

// The registry has no MAC address of a deleted VM. If the VM is defined again and starts, it must be blocked from its first packet.
func TestABlockedGuestThatIsNewStartsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere(), fsm.AddBlock{Target: fsm.Target{VM: "vm1"}}, fsm.ObserveVM{ID: "vm1", Node: "n2", Phase: fsm.PhaseRemoved, Epoch: 1})
		close(b.bench.caughtUp)
		b.report()
		contains := func() bool {
			b.bench.kernel.Mu.Lock()
			defer b.bench.kernel.Mu.Unlock()
			_, present := b.bench.kernel.Elements[enforce.Element{MAC: fsm.MAC{2, 1}}]
			return present
		}
		if contains() {
			t.Fatal("the kernel holds the hardware address of a VM that is gone")
		}
		starts := func() {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := b.observer.Starts(ctx, inventory.VM{ID: "vm1", Kind: "kvm", NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}}}}); err != nil ||
				!contains() {
				t.Fatalf("Starts failed, or returned before the kernel blocked the VM's hardware address: %v", err)
			}
		}
		starts()
		b.observer.Dismiss("vm1") // the start failed
		synctest.Wait()
		if contains() {
			t.Error("it did not start, and the kernel still holds its hardware address")
		}
		starts()
		b.report(vm("vm1", fsm.PhaseStopped))
		if !contains() {
			t.Error("the VM's hardware address is not blocked while the VM is defined but does not run yet")
		}
		b.report(vm("vm1", fsm.PhaseRunning))
		if !contains() {
			t.Error("the VM's hardware address is not blocked when the VM runs")
		}
		b.phase(t, "running n1")
	})
}

func TestAMigrationThatTheHypervisorShowsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere())
		close(b.bench.caughtUp)
		b.report()
		b.report(vm("vm1", fsm.PhaseIncoming))
		b.expectReports(t, "shown", "vm1 incoming armed")
		b.heard <- errors.New("the tap went")
		b.report(vm("vm1", fsm.PhaseRunning))
		b.expectReports(t, "resumed", "vm1 running")
		b.phase(t, "running n1 live")
	})
}

func TestAMigrationThatIsCalledOff(t *testing.T) {
	for name, off := range map[string]func(b *gateBed){
		"never shown":       func(*gateBed) { time.Sleep(expectFor) },
		"libvirt restarted": func(b *gateBed) { b.reports <- inventory.Report{Found: true} },
		"released":          func(b *gateBed) { b.observer.Dismiss("vm1") },
		"shown, then gone":  func(b *gateBed) { b.report(vm("vm1", fsm.PhaseIncoming)); b.report() },
		"shown, and hinted": func(b *gateBed) { b.report(vm("vm1", fsm.PhaseIncoming)); b.observer.Dismiss("vm1"); b.report() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newGateBed(t)
				b.apply(elsewhere(), fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
				close(b.bench.caughtUp)
				b.report()
				if err := b.expect(t, time.Second); err != nil {
					t.Fatal(err)
				}
				b.expectReports(t, "announced", "vm1 incoming armed")
				off(b)
				b.expectReports(t, "called off", "vm1 gone")
				b.phase(t, "running n2 aborted")
				if nics := b.bench.enforcer.Local().NICs.Get("vm1"); len(nics) != 0 {
					t.Errorf("still expected: %v", nics)
				}
			})
		})
	}
}

// A guest is admitted as soon as the kernel has all elements that apply to it, and not before.
func TestTheGateWaitsForTheKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere())
		close(b.bench.caughtUp)
		b.report()
		b.bench.kernel.SetFail(errors.New("no"))
		b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
		if err := b.expect(t, time.Second); err == nil || errors.Is(err, ErrNotReady) {
			t.Errorf("the kernel refuses a block of the guest, and it is let in: %v", err)
		}
		b.observer.Dismiss("vm1")
		b.expectReports(t, "refused", "vm1 incoming", "vm1 gone") // the fleet is told after armPatience
		b.phase(t, "running n2 aborted")
		b.bench.kernel.SetFail(nil)
		if err := b.expect(t, 5*time.Second); err != nil {
			t.Error(err)
		}
		b.expectReports(t, "let in", "vm1 incoming armed")

		b.bench.kernel.Mu.Lock()
		clear(b.bench.kernel.Elements) // as if another program had flushed nftables
		b.bench.kernel.Mu.Unlock()
		if err := b.expect(t, time.Second); err == nil || errors.Is(err, ErrNotReady) {
			t.Errorf("want a refusal because the guest's block is missing from the kernel, got %v", err)
		}
	})
}

// A blocked guest has an interface that needs chains of its own. Until these chains exist, the guest is not confirmed. If it sends its
// first packet before, it does not count as running yet.
func TestTheGateWaitsForChainsOfDevices(t *testing.T) {
	for _, hook := range []bool{false, true} {
		t.Run(fmt.Sprintf("hook %t", hook), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newGateBed(t)
				b.loose.Store(&map[string]error{"tap-vm1": errors.New("no chains yet")})
				b.apply(elsewhere(), fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
				close(b.bench.caughtUp)
				b.report()
				confirmed, begun := "migrating n2 armed", "migrating n2 arming"
				if hook {
					begun = confirmed
					if err := b.expect(t, time.Second); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				b.report(vm("vm1", fsm.PhaseIncoming))
				time.Sleep(time.Second)
				b.phase(t, begun)
				if hook {
					b.heard <- nil
					synctest.Wait()
					b.phase(t, confirmed)
					confirmed = "running n1 live"
				}
				b.loose.Store(nil)
				time.Sleep(time.Second)
				b.phase(t, confirmed)
			})
		})
	}
}

// A confirmation from the time when the guest had no interfaces does not cover interfaces that appeared since.
func TestTheGateConfirmsWhatItLookedAt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.loose.Store(&map[string]error{"tap-vm1": errors.New("no chains yet")})
		b.apply(elsewhere(), fsm.AddBlock{Target: fsm.Target{VM: "vm1"}})
		close(b.bench.caughtUp)
		b.report()
		mac := enforce.Element{MAC: fsm.MAC{2, 1}}
		lose := func(lost bool) {
			b.bench.kernel.Mu.Lock()
			defer b.bench.kernel.Mu.Unlock()
			if lost {
				delete(b.bench.kernel.Elements, mac)
			} else {
				b.bench.kernel.Elements[mac] = struct{}{}
			}
		}
		lose(true) // another program has removed elements, so the confirmation takes long
		expected := make(chan error)
		go func() { expected <- b.expect(t, time.Minute) }()
		time.Sleep(time.Second)
		b.report(vm("vm1", fsm.PhaseIncoming))
		lose(false)
		if err := <-expected; err != nil {
			t.Error(err)
		}
		synctest.Wait()
		b.phase(t, "migrating n2 arming")
	})
}

// A guest that the registry does not have may still use a blocked IP address.
func TestTheGateKnowsAGuestByItsAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		close(b.bench.caughtUp)
		b.apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/24")}})
		b.report()
		synctest.Wait()
		b.bench.kernel.Mu.Lock()
		lost := b.bench.kernel.Elements
		b.bench.kernel.Elements = map[enforce.Element]struct{}{} // another program has removed them
		b.bench.kernel.Mu.Unlock()
		if err := b.expect(t, time.Second); err == nil || !strings.Contains(err.Error(), "does not block") {
			t.Errorf("the kernel lacks a block of the guest, and it is let in: %v", err)
		}
		b.bench.kernel.Mu.Lock()
		b.bench.kernel.Elements = lost
		b.bench.kernel.Mu.Unlock()
		if err := b.expect(t, time.Second); err != nil {
			t.Error(err)
		}
	})
}

func TestTheGateOfANodeThatIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere())
		b.report()
		if err := b.expect(t, time.Second); !errors.Is(err, ErrNotReady) {
			t.Errorf("before catching up: %v", err)
		}
		close(b.bench.caughtUp)
		b.mu.Lock()
		b.reading = fsm.ErrUnavailable
		b.mu.Unlock()
		if err := b.expect(t, time.Second); !errors.Is(err, ErrNotReady) {
			t.Errorf("without quorum: %v", err)
		}
		// The guest has arrived in spite of the refusal. It is confirmed as soon as that is possible.
		b.report(vm("vm1", fsm.PhaseIncoming))
		time.Sleep(time.Second)
		b.expectReports(t, "not confirmed", "vm1 incoming")
		b.phase(t, "migrating n2 arming")
		b.mu.Lock()
		b.reading = nil
		b.mu.Unlock()
		time.Sleep(time.Second)
		b.expectReports(t, "confirmed", "vm1 incoming armed")
		b.phase(t, "migrating n2 armed")
		b.report()
		b.expectReports(t, "gone", "vm1 gone")
	})
}

func TestAColdMigration(t *testing.T) {
	for name, before := range map[string][]inventory.VM{"first time": nil, "defined here before": {vm("vm1", fsm.PhaseStopped)}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newGateBed(t)
				off := elsewhere().(fsm.ObserveVM)
				off.Phase = fsm.PhaseStopped
				b.apply(elsewhere(), off)
				close(b.bench.caughtUp)
				b.report(before...)
				if err := b.expect(t, time.Second); err != nil {
					t.Fatal(err)
				}
				b.expectReports(t, "announced", "vm1 incoming armed")
				b.report(vm("vm1", fsm.PhaseStopped))
				time.Sleep(expectFor)
				b.expectReports(t, "defined", "vm1 stopped")
				b.phase(t, "stopped n1 settled")
			})
		})
	}
}

// The interface name in an announcement may belong to another guest on this node.
func TestAnAnnouncementTakesNoOthersTap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newGateBed(t)
		b.apply(elsewhere())
		close(b.bench.caughtUp)
		b.report(vm("vm0", fsm.PhaseRunning))
		v := vm("vm1", "")
		v.NICs[0].Tap = "tap-vm0"
		if err := b.observer.Expect(t.Context(), v); err != nil {
			t.Fatal(err)
		}
		if nics := b.bench.enforcer.Local().NICs.Get("vm1"); len(nics) != 1 || nics[0].Tap != "" {
			t.Errorf("announced with %v", nics)
		}
	})
}
