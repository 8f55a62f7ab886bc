package guests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// preparer is a feature that is asked about arriving guests. It returns an error until the test makes it ready.
type preparer struct {
	mu    sync.Mutex
	ready bool
	asked []string // "ID from NODE [TAPS]"
}

func (d *preparer) arriving(_ context.Context, vm inventory.VM, from string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var taps []string
	for _, n := range vm.NICs {
		taps = append(taps, n.Tap)
	}
	d.asked = append(d.asked, fmt.Sprintf("%s from %s %v", vm.ID, from, taps))
	if !d.ready {
		return errors.New("no link yet")
	}
	return nil
}

func (d *preparer) set(ready bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ready = ready
}

// heard returns the different questions since the last call.
func (d *preparer) heard() string {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	asked := slices.Compact(d.asked)
	d.asked = nil
	return strings.Join(asked, ", ")
}

func newPreparer(t *testing.T) (*gateBed, *preparer) {
	b, d := newGateBed(t), &preparer{}
	b.observer.arriving = d.arriving
	b.apply(elsewhere())
	close(b.bench.caughtUp)
	b.report()
	return b, d
}

func TestAFeatureRefusesAnAnnouncedGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, d := newPreparer(t)
		b.mu.Lock()
		b.reading = errors.New("no leader")
		b.mu.Unlock()
		if err := b.expect(t, time.Second); err == nil || errors.Is(err, ErrNotReady) || !strings.Contains(err.Error(), "no link yet") {
			t.Errorf("not ready: %v; the hook would let the guest in without hook_strict", err)
		}
		b.observer.Dismiss("vm1")
		if asked := d.heard(); asked != "vm1 from n2 []" {
			t.Errorf("asked %q", asked)
		}
		d.set(true)
		if err := b.expect(t, time.Second); !errors.Is(err, ErrNotReady) {
			t.Errorf("the feature is ready, the kernel is not: %v", err)
		}
		b.mu.Lock()
		b.reading = nil
		b.mu.Unlock()
		if err := b.expect(t, time.Second); err != nil {
			t.Error(err)
		}
		b.expectReports(t, "let in", "vm1 incoming armed")
	})
}

// TestFeaturesAndTheKernelAreAskedAtOnce: if one of them waited for the other, the hook would time out.
func TestFeaturesAndTheKernelAreAskedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newPreparer(t)
		const each = time.Second
		slow := func(context.Context) error {
			time.Sleep(each)
			return nil
		}
		b.observer.arriving = func(ctx context.Context, _ inventory.VM, _ string) error { return slow(ctx) }
		begin := time.Now()
		err := b.observer.admit(t.Context(), &arrival{}, vm("vm1", fsm.PhaseIncoming), slow)
		if took := time.Since(begin); err != nil || took != each {
			t.Errorf("the features and the kernel take %s each, and the guest was admitted after %s: %v", each, took, err)
		}
	})
}

// TestAFeatureIsAskedUntilItIsReady: without libvirt's hook, nobody can refuse a guest. So the node reports the problem, and asks the
// feature again until it is ready.
func TestAFeatureIsAskedUntilItIsReady(t *testing.T) {
	for _, runs := range []bool{false, true} {
		t.Run(fmt.Sprintf("the guest runs meanwhile %t", runs), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, d := newPreparer(t)
				b.report(vm("vm1", fsm.PhaseIncoming))
				time.Sleep(time.Second)
				b.phase(t, "migrating n2 arming")
				if runs {
					b.report(vm("vm1", fsm.PhaseRunning))
					time.Sleep(time.Second)
					b.phase(t, "running n1 live")
				}
				if asked, problem := d.heard(), b.observer.Unprepared(); asked != "vm1 from n2 [tap-vm1]" || problem != "VM vm1: no link yet" {
					t.Errorf("asked %q, problem %q", asked, problem)
				}
				d.set(true)
				time.Sleep(time.Second)
				if asked, problem := d.heard(), b.observer.Unprepared(); asked != "vm1 from n2 [tap-vm1]" || problem != "" {
					t.Errorf("asked %q, problem %q", asked, problem)
				}
				if !runs {
					b.phase(t, "migrating n2 armed")
				}
				time.Sleep(time.Second)
				if asked := d.heard(); asked != "" {
					t.Errorf("it is ready, and was asked again: %q", asked)
				}
			})
		})
	}
}

// TestAGuestThatLeavesNeedsNothing: features are no longer asked about a guest that did not stay.
func TestAGuestThatLeavesNeedsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, d := newPreparer(t)
		b.report(vm("vm1", fsm.PhaseIncoming))
		b.report(vm("vm1", fsm.PhaseRunning))
		b.report()
		time.Sleep(time.Second)
		d.heard()
		time.Sleep(time.Second)
		if asked, problem := d.heard(), b.observer.Unprepared(); asked != "" || problem != "" {
			t.Errorf("asked %q, problem %q", asked, problem)
		}
	})
}

// TestAFeatureHearsOfNewInterfaces: libvirt's hook announces a guest before its interfaces exist. So features are asked again once they do.
func TestAFeatureHearsOfNewInterfaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, d := newPreparer(t)
		d.set(true)
		if err := b.expect(t, time.Second); err != nil {
			t.Fatal(err)
		}
		b.report(vm("vm1", fsm.PhaseIncoming))
		if asked := d.heard(); asked != "vm1 from n2 [], vm1 from n2 [tap-vm1]" {
			t.Errorf("asked %q", asked)
		}
	})
}
