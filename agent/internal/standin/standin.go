// Package standin lets visitors reach the page of a redirected VM that can't answer ARP and neighbour discovery itself: it is stopped, has
// lost its address, or runs in another subnet. One node answers in its place.
//
// The answers have the VM's own MAC address. So no router or switch has to unlearn anything when the VM is back.
package standin

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

// Options of Run.
type Options struct {
	Node  string
	Store *fsm.Store
	// Redirected reports whether visitors of an address get the page now.
	Redirected func(netip.Addr) bool
	// SetAbsent receives the value for enforce.Local.Absent whenever it may have changed.
	SetAbsent func(map[string][]fsm.MAC)
	// VLANs returns the VLANs in which to answer although the node has no interface there, by the index of their bridge.
	VLANs  func() map[int][]uint16
	Logger *slog.Logger
}

// pause limits how often the absent VMs are determined while the state changes all the time.
const pause = 50 * time.Millisecond

// Run answers for this node's VMs until ctx ends.
func Run(ctx context.Context, o Options) {
	s := &standIn{Options: o}
	s.homes.Store(&map[string]string{})
	groups := &groups{log: o.Logger}
	var responders sync.WaitGroup
	s.startResponders(ctx, &responders, segment{})
	responders.Go(func() { s.respondInVLANs(ctx) })
	defer responders.Wait()
	defer groups.join(nil)
	defer o.SetAbsent(nil)
	view := o.Store.View()
	changes := o.Store.Watch(view.Index())
	for changed := true; ; {
		if changed {
			homes := homesOf(view)
			s.homes.Store(&homes)
			macs, addresses := s.absent(view, homes)
			o.SetAbsent(macs)
			groups.join(addresses)
			loop.Sleep(ctx, pause)
		}
		next, events, err := changes.Next(ctx)
		if err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return // ctx has ended
		}
		view, changed = next, err != nil || slices.ContainsFunc(events, func(e *fsm.Event) bool {
			return e.VM != nil || e.Object != nil && e.Object.Kind == shared.LinkName
		})
	}
}

type standIn struct {
	Options
	homes atomic.Pointer[map[string]string] // see homesOf
}

// startResponders answers ARP and neighbour discovery in a segment until ctx ends.
func (s *standIn) startResponders(ctx context.Context, group *sync.WaitGroup, in segment) {
	for _, p := range []protocol{arp(), neighbourDiscovery()} {
		group.Go(func() {
			if err := respond(ctx, p, in, s.macOf); err != nil {
				s.Logger.Warn("visitors of stopped VMs may get no page", "protocol", p.name, "err", err)
			}
		})
	}
}

// homesOf returns, for each VM that runs outside its home subnet, the node through which it reaches that subnet.
func homesOf(view *fsm.View) map[string]string {
	homes := map[string]string{}
	for _, l := range feature.LinksOf(view) {
		if _, known := homes[l.VM]; !known {
			homes[l.VM] = l.Home.Node
		}
	}
	return homes
}

// answersFor reports whether this node must answer ARP and neighbour discovery in the place of a VM.
func (s *standIn) answersFor(vm *fsm.VM, homes map[string]string) bool {
	if home, away := homes[vm.ID]; away {
		return home == s.Node
	}
	return vm.Node == s.Node
}

// absent returns the MAC addresses of the VMs that this node answers for although they do not run here, and the IP addresses of these VMs.
func (s *standIn) absent(view *fsm.View, homes map[string]string) (macs map[string][]fsm.MAC, addresses []netip.Prefix) {
	macs = map[string][]fsm.MAC{}
	add := func(vm *fsm.VM) {
		if own := macsOf(vm); len(own) > 0 && s.answersFor(vm, homes) {
			macs[vm.ID], addresses = own, append(addresses, append(vm.OwnAddresses(), vm.TrustedAddresses()...)...)
		}
	}
	for vm := range view.VMsOn(s.Node) {
		if vm.State == fsm.VMStopped {
			add(vm)
		}
	}
	for id := range homes {
		if vm, known := view.VM(id); known {
			add(vm)
		}
	}
	return macs, addresses
}

func macsOf(vm *fsm.VM) (macs []fsm.MAC) {
	for _, n := range vm.NICs {
		if n.MAC != (fsm.MAC{}) {
			macs = append(macs, n.MAC)
		}
	}
	return macs
}

// macOf returns the MAC address with which this node answers a question for an address. ok is false if it must not answer: another node
// does, another VM has the address too, or it is not known on which of the VM's interfaces the address is.
func (s *standIn) macOf(a netip.Addr) (mac fsm.MAC, ok bool) {
	single := netip.PrefixFrom(a, a.BitLen())
	vms := slices.Collect(s.Store.View().VMsWithin(single))
	if len(vms) != 1 || !s.answersFor(vms[0], *s.homes.Load()) || !s.Redirected(a) {
		return mac, false
	}
	for _, n := range vms[0].NICs {
		if n.MAC != (fsm.MAC{}) && slices.Contains(n.Addresses, a) {
			return n.MAC, true
		}
	}
	// Addresses in a declared network are reached through the VM's own address, so nobody has to ask for them.
	if all := macsOf(vms[0]); len(all) == 1 && slices.Contains(append(vms[0].TrustedAddresses(), vms[0].Declared...), single) {
		return all[0], true
	}
	return mac, false
}
