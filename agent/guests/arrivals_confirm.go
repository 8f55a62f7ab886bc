package guests

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

// setArmed records that the kernel contains all elements for a guest, unless its taps are no longer those that were verified.
func (o *Observer) setArmed(a *arrival, verified inventory.VM) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.expected[verified.ID] != a || !sameTaps(a.vm.NICs, verified.NICs) {
		return
	}
	a.armed = true
	o.touch(verified.ID)
	if a.live {
		o.overlay()
	}
}

func sameTaps(a, b []fsm.NIC) bool {
	return slices.EqualFunc(a, b, func(x, y fsm.NIC) bool { return x.Tap == y.Tap })
}

// confirmAll confirms the unconfirmed guests until ctx ends.
func (o *Observer) confirmAll(ctx context.Context) {
	retry := time.NewTimer(time.Hour)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.toArm:
		case <-retry.C:
		}
		if !o.confirmOnce(ctx) {
			retry.Reset(armAgain)
		}
	}
}

// confirmOnce tries to confirm each guest once, and reports whether all are confirmed.
func (o *Observer) confirmOnce(ctx context.Context) (all bool) {
	o.mu.Lock()
	open := make(map[*arrival]inventory.VM)
	for _, a := range o.expected {
		if !a.armed && !a.asked {
			open[a] = a.vm
		}
	}
	for _, a := range o.landed {
		if !a.asked {
			open[a] = a.vm
		}
	}
	o.mu.Unlock()
	if len(open) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, o.distance.Sequence(armTimeout, wan.ArrivalRoundTrips))
	defer cancel()
	current := sync.OnceValue(func() error { return o.gate.current(ctx) })
	var waiting atomic.Int32
	var asked sync.WaitGroup
	for a, vm := range open {
		asked.Go(func() {
			err := o.admit(ctx, a, vm, func(ctx context.Context) error {
				if err := current(); err != nil {
					return err // the watchdog reports the reason
				}
				return o.gate.kernel.Verify(ctx, vm.ID, vm.NICs)
			})
			if err != nil {
				waiting.Add(1)
				return
			}
			o.setArmed(a, vm)
			loop.Wake(o.wake)
		})
	}
	asked.Wait()
	return waiting.Load() == 0
}

// hear waits in the background for the first packet of a guest, once its tap exists. The caller holds mu.
func (o *Observer) hear(vm inventory.VM, a *arrival) {
	if a.stop != nil || a.live || o.listen == nil || o.group == nil {
		return
	}
	nics := slices.DeleteFunc(slices.Clone(vm.NICs), func(n fsm.NIC) bool { return n.Tap == "" })
	if len(nics) == 0 {
		return
	}
	ctx, stop := context.WithCancel(o.ctx)
	a.stop = stop
	for _, n := range nics {
		o.group.Go(func() {
			err := o.listen(ctx, n.Tap, n.MAC)
			switch {
			case ctx.Err() != nil:
			case err != nil:
				o.log.Debug("can't detect the first packet of an arriving VM; waiting for the hypervisor's report", "vm", vm.ID,
					"tap", n.Tap, "err", err)
			default:
				o.heard(vm.ID, a)
			}
		})
	}
}

func (o *Observer) heard(id string, a *arrival) {
	o.mu.Lock()
	if o.expected[id] == a && !a.live {
		a.live = true
		o.overlay()
	}
	o.mu.Unlock()
	loop.Wake(o.wake)
}
