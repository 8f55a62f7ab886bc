package guests

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
)

// Binder finds out which interface of this node belongs to which guest, and passes that to the enforcer. The hypervisor's report is
// decisive, but it comes 75 ms or more after an interface has appeared. Until then, a tap is assigned by its hardware address, because
// libvirt gives a tap the address of the guest's interface, with 0xfe as the first byte. This assignment is provisional: it ends when the
// hypervisor reports whose tap it is, or when the tap disappears or changes its address. If the other five bytes match several VMs in the
// registry, the tap is assigned to none of them, because no packet of an unblocked VM may be dropped. A blocked VM among them is still
// blocked by its public IP addresses and its fixed taps.
//
// An agent that starts while the hypervisor does not answer assigns existing taps in the same way.
type Binder struct {
	store *fsm.Store
	set   func(func(*enforce.Local))
	wake  chan struct{}

	news     sync.Mutex // guards only arriving, so that the link monitor never waits for long
	arriving []links.Change

	mu       sync.Mutex // guards the fields below
	reported map[string][]fsm.NIC
	named    map[string]struct{}     // taps in reported
	taps     map[string]fsm.MAC      // existing taps whose hardware address identifies a guest, by name
	unsure   map[string]struct{}     // taps that match several VMs of the registry
	all      bool                    // the hypervisor has reported all guests here
	bound    map[string]tapOwner     // provisional assignments, by tap
	devices  map[string][]fsm.Device // as last passed to the enforcer
}

// tapOwner is the VM that a tap belongs to, and the hardware address of its network interface. The zero value stands for no owner.
type tapOwner struct {
	vm  string
	mac fsm.MAC
}

// tapByte is the first byte of the hardware address of taps that libvirt creates. No guest's address begins with it.
const tapByte = 0xfe

// NewBinder creates a binder that does nothing before Run. It calls set to change what the enforcer knows of this node.
func NewBinder(store *fsm.Store, links *links.Monitor, set func(func(*enforce.Local))) *Binder {
	b := &Binder{
		store: store, set: set, wake: make(chan struct{}, 1), named: map[string]struct{}{},
		taps: map[string]fsm.MAC{}, unsure: map[string]struct{}{}, bound: map[string]tapOwner{},
	}
	links.Subscribe(b.hear)
	return b
}

// hear receives changes from the link monitor.
func (b *Binder) hear(changes []links.Change) {
	ours := func(c links.Change) bool {
		return tellsGuest(c.Before) != tellsGuest(c.Now) || tellsGuest(c.Now) && c.Before != c.Now
	}
	if !slices.ContainsFunc(changes, ours) {
		return
	}
	b.news.Lock()
	b.arriving = append(b.arriving, changes...)
	b.news.Unlock()
	loop.Wake(b.wake)
}

// tellsGuest reports whether a link is a tap whose hardware address identifies its guest.
func tellsGuest(l links.Link) bool { return l.Kind == "tun" && l.MAC[0] == tapByte }

// Run assigns taps until ctx ends.
func (b *Binder) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	w := b.store.Watch(b.store.View().Index()) // before taps are compared with a view, so that no later change is missed
	wg.Go(func() { b.followView(ctx, w) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.wake:
			b.news.Lock()
			changes := b.arriving
			b.arriving = nil
			b.news.Unlock()
			b.links(changes)
		}
	}
}

// followView follows the changes of VMs in the registry. After each change, it reassigns the taps that could belong to the VM.
func (b *Binder) followView(ctx context.Context, w *fsm.Watcher) {
	for {
		_, events, err := w.Next(ctx)
		switch {
		case errors.Is(err, fsm.ErrCompacted):
			b.change(func() (taps, _ []string) { return slices.Collect(maps.Keys(b.taps)), nil })
		case err != nil:
			return
		default:
			b.registered(events)
		}
	}
}

func (b *Binder) registered(events []*fsm.Event) {
	vms, macs := map[string]bool{}, map[fsm.MAC]bool{} // changed VMs, and the hardware addresses of their taps
	for _, e := range events {
		if e.VM != nil {
			vms[e.VM.ID] = true
			for _, n := range e.VM.NICs {
				macs[ofTap(n.MAC)] = true
			}
		}
	}
	if len(vms) == 0 {
		return
	}
	b.change(func() (taps, _ []string) {
		for tap, mac := range b.taps {
			if _, unsure := b.unsure[tap]; unsure || macs[mac] || vms[b.bound[tap].vm] {
				taps = append(taps, tap)
			}
		}
		return taps, nil
	})
}

// ofTap returns the hardware address that libvirt gives the tap of a guest's interface.
func ofTap(m fsm.MAC) fsm.MAC {
	m[0] = tapByte
	return m
}

func (b *Binder) links(changes []links.Change) {
	b.change(func() (taps, _ []string) {
		for _, c := range changes {
			if tellsGuest(c.Before) && b.taps[c.Before.Name] == c.Before.MAC {
				delete(b.taps, c.Before.Name)
				taps = append(taps, c.Before.Name)
			}
			if tellsGuest(c.Now) {
				b.taps[c.Now.Name] = c.Now.MAC
				taps = append(taps, c.Now.Name)
			}
		}
		return taps, nil
	})
}

// Report takes the hypervisor's report: the interfaces of all guests here, which must not be changed afterwards.
func (b *Binder) Report(nics map[string][]fsm.NIC) {
	b.change(func() (taps, vms []string) {
		named := make(map[string]struct{}, len(b.named))
		for vm, now := range nics {
			for _, n := range now {
				if n.Tap != "" {
					named[n.Tap] = struct{}{}
				}
			}
			if !fsm.SameNICs(now, b.reported[vm]) {
				vms = append(vms, vm)
			}
		}
		for vm := range b.reported {
			if _, ok := nics[vm]; !ok {
				vms = append(vms, vm)
			}
		}
		for tap := range b.taps {
			_, reported := named[tap]
			if _, before := b.named[tap]; reported != before {
				taps = append(taps, tap)
			}
		}
		b.reported, b.named = nics, named
		return taps, vms
	})
}

// complete tells the enforcer that the hypervisor has reported all guests here.
func (b *Binder) complete() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.all {
		b.all = true
		b.set(func(l *enforce.Local) { l.Reported = true })
	}
}

// change calls f, which returns taps to assign again, and VMs whose interfaces have changed. Then it tells the enforcer the interfaces of
// these VMs, and of those that have gained or lost a tap.
func (b *Binder) change(f func() (taps, vms []string)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	taps, vms := f()
	view := b.store.View()
	for _, tap := range taps {
		vms = append(vms, b.bind(view, tap)...)
	}
	if len(vms) == 0 {
		return
	}
	slices.Sort(vms)
	vms = slices.Compact(vms)
	provisional := map[string][]fsm.NIC{} // by VM
	for _, tap := range slices.Sorted(maps.Keys(b.bound)) {
		to := b.bound[tap]
		provisional[to.vm] = append(provisional[to.vm], fsm.NIC{MAC: to.mac, Tap: tap})
	}
	b.set(func(l *enforce.Local) {
		for _, vm := range vms {
			if nics, here := b.reported[vm]; here || len(provisional[vm]) > 0 {
				l.NICs = l.NICs.With(vm, slices.Concat(nics, provisional[vm]))
			} else {
				l.NICs = l.NICs.Without(vm)
			}
		}
	})
}

// bind assigns a tap without the hypervisor's report, and returns the VMs for which this changes something.
func (b *Binder) bind(view *fsm.View, tap string) (changed []string) {
	previous, now := b.bound[tap], b.guest(view, tap)
	if previous == now {
		return nil
	}
	delete(b.bound, tap)
	if previous.vm != "" {
		changed = append(changed, previous.vm)
	}
	if now.vm != "" {
		b.bound[tap] = now
		changed = append(changed, now.vm)
	}
	return changed
}

// guest returns the interface that the hardware address of a tap belongs to; none if the hypervisor has assigned the tap, or if not exactly
// one VM matches.
func (b *Binder) guest(view *fsm.View, tap string) (found tapOwner) {
	delete(b.unsure, tap)
	mac, exists := b.taps[tap]
	if _, named := b.named[tap]; named || !exists {
		return found
	}
	for known := range view.VMsWithHardware(mac) {
		if found.vm != "" {
			b.unsure[tap] = struct{}{}
			return tapOwner{}
		}
		for _, n := range known.NICs {
			if ofTap(n.MAC) == mac {
				found = tapOwner{known.ID, n.MAC}
			}
		}
	}
	return found
}
