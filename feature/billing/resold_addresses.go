package billing

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/platform"
)

// A block on a customer's address ends once that customer's VM is gone, its service has ended, and another client has the address. The
// state machine can't see that where only billing knows the addresses or the clients.

// endResoldBlocks returns the leader's loop that ends such blocks.
func endResoldBlocks(n *feature.Node, past *tenancy.Reader) feature.Loop {
	var waiting atomic.Bool // the VM of a blocked address is gone
	round := func(ctx context.Context) (next time.Duration, err error) {
		view := n.View()
		resold, vacated := findResold(view, past, n.Now())
		waiting.Store(vacated)
		for _, b := range resold {
			_, failed := n.Commit(ctx, fsm.ByReassignment, fsm.LiftBlock{ID: b.ID, IfRevision: b.Revision})
			err = errors.Join(err, failed)
		}
		return reconcile.Idle, err
	}
	concerns := func(e *fsm.Event) bool {
		return syncstate.ChangesService(e) || e.VM != nil && (e.VM.State == fsm.VMGone || waiting.Load())
	}
	// A round reads all blocks on addresses.
	return feature.Loop{Name: "resold addresses", Run: reconcile.Loop{Node: n, Events: concerns, Pause: 2 * time.Second, Reconcile: round}.Run}
}

// findResold returns the blocks that must end. vacated says that the next holder of an address could end a further one.
func findResold(view *fsm.View, past *tenancy.Reader, now time.Time) (resold []*fsm.Block, vacated bool) {
	if !syncstate.HasServices(view) || view.Writes() < fsm.FormatEndsOnResale {
		return nil, false
	}
	reported := sync.OnceValue(func() []reportedAddress { return addressesUnderBlocks(view) })
	for _, everything := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		for _, b := range view.OpenOnAddresses(netip.PrefixFrom(everything, 0)) {
			if !b.IsForCustomer() || b.Reason == fsm.ReasonLegal {
				continue
			}
			former := departedClients(view, past.Read(view), b, now)
			if len(former) == 0 {
				continue
			}
			vacated = true
			holders := slices.DeleteFunc(slices.Collect(view.VMsWithin(b.Target.Prefix)), func(vm *fsm.VM) bool {
				return !slices.ContainsFunc(vm.HeldAddresses(), b.Target.Prefix.Overlaps)
			})
			if b.Holder != nil { // the next holder's address does not count while the block is open
				holders = append(holders, vmsWith(reported(), b.Target.Prefix)...)
			}
			if len(holders) > 0 && !slices.ContainsFunc(holders, func(vm *fsm.VM) bool { return mayBelongTo(view, vm, former) }) {
				resold = append(resold, b)
			}
		}
	}
	return resold, vacated
}

// departedClients returns the clients of the gone VMs that have had a block's address since it was added. It returns none unless the
// customer for whom the block was meant has left.
func departedClients(view *fsm.View, history *tenancy.History, b *fsm.Block, now time.Time) (clients []string) {
	foundFirst := false
	for _, p := range history.Had(b.Target.Prefix) {
		if !p.Until.IsZero() && p.Until.Before(b.CreatedAt) {
			continue
		}
		isFirst, vm := p.Earlier || !p.At.After(b.CreatedAt), lifeOf(view, &p.Change)
		if vm.State != fsm.VMGone && !isFirst {
			continue
		}
		ofServices, left := endedClients(view, vm, now)
		if !left {
			return nil
		}
		clients, foundFirst = append(append(clients, ofServices...), p.Owner), foundFirst || isFirst
	}
	if !foundFirst {
		return nil
	}
	return slices.DeleteFunc(clients, isNoClient)
}

// isNoClient is also true for a platform's tenant, which may be any client under another name.
func isNoClient(account string) bool { return account == "" || platform.Of(account) != "" }

// lifeOf returns the VM of an entry in the history. One that the registry has forgotten is returned as deleted.
func lifeOf(view *fsm.View, c *tenancy.Change) *fsm.VM {
	if vm, known := view.VM(c.VM); known && vm.Life == c.Life {
		return vm
	}
	for vm := range retention.EarlierLives(view, c.VM) {
		if vm.Life == c.Life {
			return vm
		}
	}
	return &fsm.VM{ID: c.VM, OriginalID: c.VM, Life: c.Life, State: fsm.VMGone, GoneAt: view.Time()}
}

// endedClients returns the clients of a VM's services. left is true if the VM is gone, and all of them have ended, also those that have
// passed to another VM. Without a service, the VM must be deleted and not just off.
func endedClients(view *fsm.View, vm *fsm.VM, now time.Time) (clients []string, left bool) {
	if vm.State != fsm.VMGone {
		return nil, false
	}
	var services []syncstate.Service
	for _, s := range syncstate.BoundTo(view, vm) {
		services = append(services, s)
	}
	for _, s := range syncstate.ServicesOf(view, cmp.Or(vm.OriginalID, vm.ID)) {
		if s.CameFrom(vm) {
			services = append(services, s)
		}
	}
	for _, s := range services {
		if s.State != syncstate.Ended {
			return nil, false
		}
		clients = append(clients, s.Client, s.MovedTo)
	}
	return clients, len(services) > 0 || retention.Deleted(view, vm, now)
}

// mayBelongTo reports whether a VM belongs to one of the clients, by its owner or a live service, or has no known client.
func mayBelongTo(view *fsm.View, vm *fsm.VM, clients []string) bool {
	own := []string{vm.ConfirmedOwner()}
	for _, s := range syncstate.BoundTo(view, vm) {
		if s.State != syncstate.Ended {
			own = append(own, s.Client)
		}
	}
	own = slices.DeleteFunc(own, isNoClient)
	return len(own) == 0 || slices.ContainsFunc(own, func(client string) bool { return slices.Contains(clients, client) })
}

// reportedAddress is an address that a live service has for its VM, whether it counts or not.
type reportedAddress struct {
	prefix netip.Prefix
	vm     *fsm.VM
}

func addressesUnderBlocks(view *fsm.View) (all []reportedAddress) {
	for o, s := range syncstate.WithAddresses(view) {
		for _, p := range s.Prefixes() {
			if len(view.OpenOnAddresses(p)) == 0 {
				continue
			}
			if vm, run := holderOfAddresses(view, &s), syncstate.RunOf(view, o); vm != nil && !run.TokenDeleted(view) {
				all = append(all, reportedAddress{p, vm})
			}
		}
	}
	return all
}

func vmsWith(addresses []reportedAddress, p netip.Prefix) (vms []*fsm.VM) {
	for _, a := range addresses {
		if a.prefix.Overlaps(p) {
			vms = append(vms, a.vm)
		}
	}
	return vms
}
