package sense

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Limits of one capture. Each interface takes two sockets with 1 MB each, and older kernels limit a socket filter to 20 kB.
const (
	maxFlowInterfaces = 8
	maxFlowAddresses  = 32
)

// capturePlan says where the packets of a VM are captured, and what will be missing.
type capturePlan struct {
	guest capture.Guest
	gaps  []wire.FlowGap
}

func (p *capturePlan) misses(code, format string, args ...any) {
	if !slices.ContainsFunc(p.gaps, func(g wire.FlowGap) bool { return g.Code == code }) {
		p.gaps = append(p.gaps, wire.FlowGap{Code: code, Text: fmt.Sprintf(format, args...)})
	}
}

// planCapture plans the capture for one of this node's guests.
func planCapture(view *fsm.View, vm *fsm.VM, guests iter.Seq2[string, []fsm.NIC]) (*capturePlan, error) {
	all := maps.Collect(guests)
	l, p := layoutOf(maps.All(all)), &capturePlan{gaps: []wire.FlowGap{}}
	keys := l.of[vm.ID]
	if len(keys) == 0 {
		return nil, errors.New(cmp.Or(l.blind[vm.ID], "it has no network interface on this node"))
	}
	if why := l.blind[vm.ID]; why != "" {
		p.misses("interface", "the traffic of an interface, because %s", why)
	}
	if len(keys) > maxFlowInterfaces {
		keys = keys[:maxFlowInterfaces]
		p.misses("too_many", "the traffic of all but the VM's first %d interfaces", maxFlowInterfaces)
	}
	for _, key := range keys {
		s := l.spots[key]
		p.guest.Interfaces = append(p.guest.Interfaces, capture.Interface{Name: s.On, MAC: s.MAC, Addresses: s.Addresses})
	}
	nics := all[vm.ID]
	delete(all, vm.ID)
	p.chooseMACs(all)
	p.chooseAddresses(view, vm, nics, all)
	if slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Network == fsm.NetworkMacvtap || n.Network == fsm.NetworkUserspace }) {
		p.misses("device", "dropped packets that the VM or its neighbours send: on its kind of network, blocks act before the capture")
	}
	return p, nil
}

// chooseMACs takes the VM's hardware addresses that no other guest has.
func (p *capturePlan) chooseMACs(others map[string][]fsm.NIC) {
	taken := map[[6]byte]bool{{}: true}
	for _, nics := range others {
		for _, n := range nics {
			taken[n.MAC] = true
		}
	}
	for _, i := range p.guest.Interfaces {
		if !taken[i.MAC] {
			p.guest.MACs = append(p.guest.MACs, i.MAC)
		}
	}
}

// chooseAddresses takes the VM's addresses that no other guest has, so that another customer's packets are never shown as this VM's.
func (p *capturePlan) chooseAddresses(view *fsm.View, vm *fsm.VM, nics []fsm.NIC, others map[string][]fsm.NIC) {
	var taken []netip.Prefix
	for id, nics := range others {
		other, _ := view.VM(id)
		taken = append(taken, addressesOf(other, nics)...)
	}
	own := addressesOf(vm, nics)
	exclusive := slices.DeleteFunc(slices.Clone(own), func(a netip.Prefix) bool { return slices.ContainsFunc(taken, a.Overlaps) })
	if len(own) == 0 || len(exclusive) < len(own) {
		p.misses("address", "dropped packets that the node routes to an address of the VM that is not known, or that another VM has too")
	}
	if len(exclusive) > maxFlowAddresses {
		exclusive = exclusive[:maxFlowAddresses]
		p.misses("too_many", "dropped packets that the node routes to any but the VM's first %d addresses", maxFlowAddresses)
	}
	p.guest.Addresses = exclusive
	if slices.ContainsFunc(own, func(a netip.Prefix) bool { return a.Addr().Is4() && (a.Addr().IsPrivate() || view.Private(a)) }) {
		p.misses("nat", "dropped packets of port forwards and other NAT on the node, which arrive with the node's address")
	}
}

// addressesOf returns the addresses of a guest by the replicated state and by its hypervisor. vm is nil if the state lacks it.
func addressesOf(vm *fsm.VM, nics []fsm.NIC) (all []netip.Prefix) {
	if vm != nil {
		all = slices.Clone(vm.HeldAddresses())
	}
	for _, n := range nics {
		for _, a := range n.Addresses {
			if !n.Hinted() {
				all = append(all, netip.PrefixFrom(a, a.BitLen()))
			}
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.DeleteFunc(slices.Compact(all), func(a netip.Prefix) bool { return a.Addr().IsLinkLocalUnicast() })
}

// gapsOf returns what a finished capture has missed.
func (p *capturePlan) gapsOf(view *fsm.View, vm *fsm.VM, w *capture.Watched, passive bool) []wire.FlowGap {
	if !passive && len(p.guest.MACs) > 0 && view.Restriction(vm).Level == fsm.CutOff {
		p.misses("arp", "visitors whose router has lost its ARP entry: the VM is cut off, and can't answer ARP")
	}
	for _, link := range shared.Links.Each(shared.Links.OfVM(view, vm.ID)) {
		p.misses("tunnel", "what blocks drop on %s, the home node from which a tunnel leads to the VM", link.Home.Node)
	}
	if w.Removed {
		p.misses("ended", "the rest of the time: the VM has stopped or migrated during the capture")
	}
	return p.gaps
}
