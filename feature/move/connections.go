package move

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/platform"
	"github.com/palisade/palisade/internal/util/supervise"
)

// A node whose firewall tracks connections (strict rules, br_netfilter, Proxmox VE's firewall) may drop packets of connections that it did
// not see begin. Therefore the destination of a migration copies the VM's entries from the source, again and again, because new connections
// begin until the last moment. A home node that has taken over copies them from the away node.

const (
	// copyInterval is the shortest time between two copies, and copyTime the longest that a copy may take.
	copyInterval, copyTime = 250 * time.Millisecond, 2 * time.Second
	// lastMoment is how long after a migration entries are still copied.
	lastMoment = 5 * time.Second
)

// tracked answers protocol.AskTracked.
func (m *mover) tracked(ctx context.Context, id string) *protocol.Tracked {
	view := m.node.View()
	vm, known := view.VM(id)
	if !known || m.onNeutron(vm) {
		return &protocol.Tracked{}
	}
	// Entries with a private address can be another customer's, and would replace his own on the other node.
	addresses := slices.DeleteFunc(vm.UnassignedAddresses(), view.Private)
	if len(addresses) == 0 {
		return &protocol.Tracked{}
	}
	entries, err := m.conntrack().List(ctx, addresses)
	if err != nil {
		m.node.Log.Warn("connections of a VM that migrates can't be listed", "vm", id, "err", err)
	}
	return &protocol.Tracked{Entries: entries}
}

// onNeutron reports whether OpenStack manages a VM's networks. Neutron numbers its conntrack zones on each node, so a copied entry could
// land in another tenant's zone.
func (m *mover) onNeutron(vm *fsm.VM) bool {
	nics := slices.Concat(vm.NICs, maps.Collect(m.node.Guests())[vm.ID])
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.ManagedBy == platform.OpenStack })
}

// copyConnections copies the connections of VMs whose packets begin to pass this node, until ctx ends.
func (m *mover) copyConnections(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, m.node.Distance.Call(copyTime))
		var copying sync.WaitGroup
		view, now := m.node.View(), m.node.Now()
		for vm := range view.VMsOn(m.node.ID) {
			if copies, replace := copied(vm, m.node.ID, now); copies {
				copying.Go(func() {
					defer supervise.Recover(ctx)
					m.copy(limited, vm.ID, vm.Migration.From, replace)
				})
			}
		}
		for _, l := range state.Links(view) {
			if l.Home.Node == m.node.ID && (now.Sub(l.Changed) < lastMoment || leftLately(view, &l, now)) { // this node may have taken over
				copying.Go(func() {
					defer supervise.Recover(ctx)
					m.copy(limited, l.VM, l.Away.Node, false)
				})
			}
		}
		copying.Wait()
		cancel()
		if excess := time.Since(began) - copyInterval - m.node.Distance.RoundTrip(); excess > 0 {
			loop.Sleep(ctx, excess) // many connections must not keep both nodes busy
		}
		return reconcile.Idle, nil
	}
	var feed follow.Feed
	var needed bool
	inUse := func(*fsm.View) bool { // mayCopy reads all VMs of this node, and blocks can't make it true
		view, changed := feed.Changed(m.node.View, m.node.Watch, func(e *fsm.Event) bool { return e.Block == nil })
		needed = (needed || changed) && m.mayCopy(view)
		return needed
	}
	return reconcile.Loop{Node: &m.node, Reconcile: round, Every: copyInterval, Pause: copyInterval, While: inUse}.Run(ctx)
}

// mayCopy reports whether a VM migrates to this node, or the fleet has a link.
func (m *mover) mayCopy(view *fsm.View) bool {
	now := m.node.Now()
	for vm := range view.VMsOn(m.node.ID) {
		if copies, _ := copied(vm, m.node.ID, now); copies {
			return true
		}
	}
	return hasLinks(view)
}

// leftLately reports whether the VM of a link has just migrated from its home node. Proxmox VE then deletes the VM's entries there,
// although its packets go on passing that node.
func leftLately(view *fsm.View, l *state.StoredLink, now time.Time) bool {
	const longest = 5 * time.Minute // the source's QEMU ends first, which may wait for fstrim or a SPICE client
	vm, known := view.VM(l.VM)
	if !known || vm.Node != l.Away.Node || vm.Migration == nil || vm.Migration.From != l.Home.Node {
		return false
	}
	age := now.Sub(vm.Migration.ChangedAt)
	return vm.Migration.Phase == fsm.MigrationLive && age < longest || vm.Migration.Phase == fsm.MigrationSettled && age < lastMoment
}

// copyFirst copies a guest's connections once before it arrives. A quick migration could otherwise end before the first round of
// copyConnections, and if its source failed then, the entries would be lost. The copy takes at most half of the time until ctx ends.
func (m *mover) copyFirst(ctx context.Context, g feature.Guest) {
	if g.From == "" || g.From == m.node.ID {
		return
	}
	limit := m.node.Distance.Call(copyInterval)
	if deadline, limited := ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m.copy(ctx, g.ID, g.From, false)
}

// copied reports whether a node copies the connections of a VM now. While the VM is still elsewhere, entries that exist here are from an
// earlier copy or an earlier stay, and are replaced. Once it runs here, the kernel's own entries may be the current ones, and
// are kept.
func copied(vm *fsm.VM, node string, now time.Time) (copies, replace bool) {
	m := vm.Migration
	if m == nil || m.To != node || m.From == "" || m.From == node || m.Cold || m.Phase == fsm.MigrationAborted {
		return false, false
	}
	return m.Phase.Open() || now.Sub(m.ChangedAt) < lastMoment, m.Phase.Open()
}

func (m *mover) copy(ctx context.Context, vm, from string, replace bool) {
	a, err := ask(ctx, m, from, protocol.AskTracked, vm)
	if err != nil || len(a.Entries) == 0 {
		return // the next round is another chance
	}
	if err := m.conntrack().Add(ctx, a.Entries, replace); err != nil {
		m.node.Log.Warn("connections of a VM that migrates may break", "vm", vm, "from", from, "err", err)
	}
}

func (m *mover) conntrack() feature.Connections {
	return feature.Find[feature.Migration](m.node.Extras).Connections
}
