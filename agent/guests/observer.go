package guests

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

// Observer passes on what the hypervisor reports: at once to this node's kernel, by gossip to all nodes as a hint, and as proposals to
// the replicated state.
type Observer struct {
	log      *slog.Logger
	node     string
	store    *fsm.Store
	driver   inventory.Driver
	propose  func(context.Context, fsm.Command) (fsm.Result, error)
	announce func(fsm.Sighting)
	binder   *Binder // receives reports first
	caughtUp <-chan struct{}
	wake     chan struct{}            // wakes settle
	networks func() map[string]string // returns the kind of network of each interface of this node
	plugged  func(tap string) bool    // reports whether the interface exists and a running guest uses it
	silent   func(node string) bool   // reports whether the node has not been alive for goneSilent; the caller holds mu
	away     func() bool              // reports whether a member of the fleet is not alive

	removedAfter time.Duration // see the constant; 0 in some tests
	missed       chan struct{} // wakes seek

	distance wan.Distance
	// arriving is Options.Arriving.
	arriving func(ctx context.Context, vm inventory.VM, from string) error

	reporting sync.Mutex         // held while a report is processed; guards the next two fields
	reported  []inventory.VM     // as the driver reported them
	absent    map[port]time.Time // since when interfaces of running guests do not exist on this node; nil before the first report

	mu         sync.Mutex // guards the fields below
	known      bool       // there was a report
	introduced bool       // the fleet has answered the proposal of the first report
	report     inventory.Report
	vms        []inventory.VM       // VMs of the report, corrected by what is known about arrivals before the hypervisor reports it
	claims     map[string]bool      // VMs that arrived here and that the state does not show here yet
	dirty      map[string]struct{}  // VMs to compare with the state; nil: all
	missing    map[string]time.Time // since when the hypervisor does not have these VMs any more
	deleted    map[string]bool      // VMs that the hypervisor has deleted, until the state knows that
	review     addressReview        // of vms
	hints
	arrivals
}

const (
	retryObserve = time.Second
	retryRefused = 30 * time.Second // after a refusal, because the state will probably refuse again
	// removedAfter is how long a VM must be missing in the hypervisor's list before it counts as deleted.
	removedAfter = 1500 * time.Millisecond
	// blockedRemovedAfter replaces removedAfter for a blocked VM while any node is not alive. The VM may have migrated there, so its addresses
	// stay blocked until that node's agent can report it.
	blockedRemovedAfter = time.Minute
	// observeBatch limits the VMs in one log entry, so that the first report of a node with thousands of VMs does not delay blocks.
	observeBatch = 500
)

// Fleet is the part of cluster.Cluster that an Observer needs.
type Fleet interface {
	Members() []fsm.Member
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Announce(s fsm.Sighting)
	// ReadIndex returns a log index at or after everything that was committed before the call.
	ReadIndex(ctx context.Context) (uint64, error)
}

// Options are what an Observer works with.
type Options struct {
	Node     string // the id of this node
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once the state was as new as the leader's
	Fleet    Fleet
	Kernel   Kernel
	Binder   *Binder
	Driver   inventory.Driver // nil for a node without an inventory, which has no guests to report
	Links    *links.Monitor
	Networks func() map[string]string // returns the kind of network of each interface of this node
	// Arriving is called for every guest that migrates to this node, while the node checks that its kernel enforces the guest's blocks; see
	// feature.Tunnels.Arriving. from is the id of the other node on which the state shows the guest, "" if there is none. May be nil.
	Arriving func(ctx context.Context, vm inventory.VM, from string) error
	Distance wan.Distance
	Logger   *slog.Logger
}

// New creates an observer. It does nothing before Run.
func New(o Options) *Observer {
	out := &Observer{
		log: o.Logger, node: o.Node, store: o.Store, driver: o.Driver, binder: o.Binder, caughtUp: o.CaughtUp,
		propose: o.Fleet.Propose, announce: o.Fleet.Announce, arriving: o.Arriving, networks: o.Networks, plugged: o.Links.Plugged,
		silent: newSilence(o.Fleet.Members).lasts, away: func() bool {
			return slices.ContainsFunc(o.Fleet.Members(), func(m fsm.Member) bool { return !m.Alive })
		},
		wake: make(chan struct{}, 1), missed: make(chan struct{}, 1), removedAfter: removedAfter, distance: o.Distance,
		claims: map[string]bool{}, missing: map[string]time.Time{}, deleted: map[string]bool{},
		arrivals: newArrivals(&gate{kernel: o.Kernel, caughtUp: o.CaughtUp, readIndex: o.Fleet.ReadIndex}, listenFor),
	}
	o.Links.Subscribe(func(changes []links.Change) { // a tap loses its carrier when its guest ends; settle can see that at once
		if slices.ContainsFunc(changes, func(c links.Change) bool { return c.Before.HasCarrier() && !c.Now.HasCarrier() }) {
			loop.Wake(out.wake)
		}
	})
	if o.Driver == nil {
		o.Binder.complete() // the kernel has no guests to wait for
	}
	return out
}

// Run passes on reports until ctx ends.
func (o *Observer) Run(ctx context.Context) error {
	if o.driver == nil {
		<-ctx.Done()
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	o.ctx, o.group = ctx, &wg
	w := o.store.Watch(o.store.View().Index()) // it begins before the first comparison, so that no change is missed
	wg.Go(func() { o.confirmAll(ctx) })
	wg.Go(func() { o.followView(ctx, w) })
	wg.Go(func() { o.settle(ctx) })
	wg.Go(func() { o.seek(ctx) })
	return o.driver.Run(ctx, o.onReport)
}

// onReport is called by the driver.
func (o *Observer) onReport(r inventory.Report) {
	o.reporting.Lock()
	defer o.reporting.Unlock()
	o.reported, r.VMs = r.VMs, slices.Clone(r.VMs)
	o.label(r.VMs, time.Now())
	o.take(r)
}

// take processes a report.
func (o *Observer) take(r inventory.Report) {
	o.mu.Lock()
	o.touch(r.Arrived...)
	o.touch(r.Deleted...)
	for _, id := range r.Deleted {
		o.deleted[id] = true
	}
	r.Deleted = nil // the stored report may be processed again
	o.known, o.report = true, r
	o.ask(r.VMs)
	for _, id := range r.Arrived {
		o.claims[id] = true
	}
	o.follow(time.Now())
	o.overlay()
	o.binder.complete()
	o.mu.Unlock()
	view := o.store.View()
	for _, id := range r.Arrived {
		if vm, ok := findVM(r.VMs, id); ok {
			o.announce(fsm.Sighting{VM: id, Name: vm.Name, Node: o.node, Phase: vm.Phase, Epoch: nextEpoch(view, id, o.node), At: time.Now()})
		}
	}
	loop.Wake(o.wake)
}

// overlay combines the report with the arrivals. It passes the result to this node's kernel first, so that a blocked guest that arrives is
// cut off here before the fleet agrees on where it is. The caller holds mu.
func (o *Observer) overlay() {
	vms, review := reviewAddresses(o.store.View(), o.over(o.report.VMs))
	o.review = review
	nics := make(map[string][]fsm.NIC, len(vms))
	for _, vm := range vms {
		if bound := boundHere(vm); len(bound) > 0 {
			nics[vm.ID] = bound
		}
	}
	for id, a := range o.expected {
		if a.boots {
			nics[id] = a.vm.NICs
		}
	}
	o.binder.reportDevices(vms)
	o.binder.Report(nics)
	if o.dirty != nil {
		o.touch(differing(o.vms, vms)...)
	}
	o.vms = vms
	for id := range o.claims {
		if vm, ok := findVM(vms, id); !ok || !vm.Here() {
			delete(o.claims, id)
		}
	}
}

// boundHere returns the interfaces by which this node's kernel recognizes a VM. For a VM that does not run here, these are only the host
// interfaces that can belong to no other VM, without addresses. So a blocked container is cut off as soon as it starts, even if it has
// changed its addresses.
func boundHere(vm inventory.VM) []fsm.NIC {
	if vm.Here() {
		return vm.NICs
	}
	var nics []fsm.NIC
	for _, n := range vm.NICs {
		if n.Tap != "" && !fsm.FixedTap(n.Tap) { // the state has fixed taps, and a stale definition may name another VM's port
			nics = append(nics, fsm.NIC{MAC: n.MAC, Tap: n.Tap})
		}
	}
	return nics
}

// Unreadable returns why the hypervisor can't be read, "" if it can. While it can't, VMs that start here are not known.
func (o *Observer) Unreadable() string {
	if h, ok := o.driver.(interface{ Failing() string }); ok {
		return h.Failing()
	}
	return ""
}

// Taps returns the host interfaces of the VMs here.
func (o *Observer) Taps() map[string]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	taps := map[string]bool{}
	for _, vm := range o.vms {
		for _, n := range vm.NICs {
			taps[n.Tap] = true
		}
	}
	return taps
}
