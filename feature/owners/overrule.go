package owners

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go4.org/netipx"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// overruler suspends the declared addresses that a platform controls. It runs on the leader.
type overruler struct {
	node      *feature.Node
	conflicts atomic.Value // string
}

func (o *overruler) problem(time.Time) string {
	found, _ := o.conflicts.Load().(string)
	return found
}

func (o *overruler) run(ctx context.Context) error {
	defer o.conflicts.Store("")
	return reconcile.Loop{
		Node: o.node, Kinds: []string{shared.PlatformPrefixes.Name(), shared.AccountAddresses.Name()},
		Events: func(e *fsm.Event) bool {
			if syncstate.ChangesService(e) { // it may no longer have an address of a VM that is off
				return o.problem(e.Time) != ""
			}
			return e.VM != nil && (len(e.VM.Declared)+len(e.VM.Assignments)+len(e.VM.Overruled) > 0 || o.problem(e.Time) != "")
		},
		Pause:     time.Second, // each round reads all VMs
		Reconcile: o.round,
	}.Run(ctx)
}

func (o *overruler) round(ctx context.Context) (time.Duration, error) {
	view := o.node.View()
	p := newPlatforms(view)
	var ops []fsm.Op
	var conflicts []string
	for vm := range view.VMs("") {
		overruled, conflict := p.overrule(vm)
		if conflict != "" && vm.State != fsm.VMGone {
			conflicts = append(conflicts, conflict)
		}
		if !slices.Equal(overruled, vm.Overruled) {
			ops = append(ops, fsm.OverruleAddresses{ID: vm.ID, Overruled: overruled})
		}
	}
	o.conflicts.Store(text.FirstFew(conflicts, 3, "; "))
	for batch := range slices.Chunk(ops, maxPuts) {
		if _, err := o.node.Commit(ctx, "node:"+o.node.ID, batch...); err != nil {
			return reconcile.Idle, err
		}
	}
	return reconcile.Idle, nil
}

// platforms has what all platforms say about addresses.
type platforms struct {
	view     *fsm.View
	pools    map[string]*netipx.IPSet // by source
	reported func() []reportedAddress
}

func newPlatforms(view *fsm.View) *platforms {
	builders := map[string]*netipx.IPSetBuilder{}
	for _, network := range shared.PlatformPrefixes.All(view) {
		if builders[network.Source] == nil {
			builders[network.Source] = &netipx.IPSetBuilder{}
		}
		for _, pool := range network.Pools {
			builders[network.Source].AddPrefix(pool)
		}
	}
	p := &platforms{view: view, pools: map[string]*netipx.IPSet{}}
	p.reported = sync.OnceValue(func() []reportedAddress { return reportedAddresses(view) })
	for source, b := range builders {
		p.pools[source], _ = b.IPSet() // it leaves out what is not valid
	}
	return p
}

// finding is an overruled prefix, and who has it according to the platform. holder is empty if that is the VM itself.
type finding struct {
	fsm.Overruled
	holder string
}

// overrule returns the VM's declared addresses that a platform controls, and describes one about which the two disagree.
func (p *platforms) overrule(vm *fsm.VM) (overruled []fsm.Overruled, conflict string) {
	for _, declared := range vm.Declared {
		if p.view.Private(declared) {
			continue // other customers may have the same
		}
		found := p.assignedWithin(vm, declared)
		found = append(found, p.keptForOffVMs(vm, declared, found)...)
		for _, f := range append(found, p.freeWithin(declared, found)...) {
			overruled = append(overruled, f.Overruled)
			if conflict == "" && f.holder != "" {
				source := "the platform"
				if f.Source == fsm.SourceBilling {
					source = "billing"
				}
				conflict = fmt.Sprintf("%s is declared for VM %s, but %s assigns it to %s", fsm.Target{Prefix: f.Prefix}, vm.ID, source, f.holder)
			}
		}
	}
	return overruled[:min(len(overruled), fsm.MaxVMAddresses)], conflict
}

// assignedWithin finds the parts of a declared prefix that have a holder.
func (p *platforms) assignedWithin(vm *fsm.VM, declared netip.Prefix) (found []finding) {
	for other := range p.view.VMsWithin(declared) {
		for _, a := range other.Assignments {
			if !a.Held() || !a.Prefix.Overlaps(declared) {
				continue
			}
			part := fsm.Overruled{Prefix: declared, Source: a.Source}
			if a.Prefix.Bits() > declared.Bits() {
				part.Prefix = a.Prefix
			}
			switch {
			case other.ID == vm.ID && (fromAPI(a.Source) || a.Use == fsm.UseTranslated):
				found = append(found, finding{Overruled: part}) // it can move at any moment, so a block must not match it
			case shares(vm, other, part.Prefix), !fromAPI(a.Source) && a.Prefix.Bits() < declared.Bits():
				// The VMs share it, or the other one is only permitted a wider prefix.
			default:
				part.Taken = true
				found = append(found, finding{part, "VM " + other.ID})
			}
		}
	}
	if declared.IsSingleIP() && len(found) == 0 {
		for _, held := range shared.AccountsWith(p.view, declared.Addr()) {
			return []finding{{fsm.Overruled{Prefix: declared, Source: held.Source, Taken: true}, "the account " + held.Account}}
		}
	}
	return found
}

// fromAPI reports whether a source of assignments is a platform's API, which allocates addresses by itself and knows all of them.
func fromAPI(source string) bool {
	return !fsm.IsPartialSource(source)
}

// shares reports whether a VM has an assignment of its own for an address that is assigned to other, which may be the same VM. Against
// another customer, billing's word does not count: if that list is stale, a block of the VM would cut off the address's new holder.
func shares(vm, other *fsm.VM, p netip.Prefix) bool {
	sameCustomer := other.ID == vm.ID || vm.Owner != "" && vm.Owner == other.Owner
	if !sameCustomer {
		vm = vm.WithoutReported()
	}
	_, assigned := vm.Assigned(p)
	return assigned
}

// freeWithin finds the other parts of a declared prefix that a platform may give to its next customer.
func (p *platforms) freeWithin(declared netip.Prefix, assigned []finding) (found []finding) {
	for _, source := range slices.Sorted(maps.Keys(p.pools)) {
		if !p.pools[source].OverlapsPrefix(declared) {
			continue
		}
		var b netipx.IPSetBuilder
		b.AddPrefix(declared)
		for _, f := range assigned {
			b.RemovePrefix(f.Prefix)
		}
		b.Intersect(p.pools[source])
		free, _ := b.IPSet() // the prefixes are valid
		for _, prefix := range free.Prefixes() {
			found = append(found, finding{fsm.Overruled{Prefix: prefix, Source: source}, "no VM"})
		}
	}
	return found
}
