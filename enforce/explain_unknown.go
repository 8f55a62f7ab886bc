package enforce

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// whyUnknown returns why a packet that no block matches by its addresses may be stopped all the same, or "". A VM is blocked at its
// interfaces, even if nobody knows its addresses. Only this node's VMs are examined, so the cost does not grow with the fleet's blocks.
func (e *explainer) whyUnknown() string {
	if why := e.whyEndUnknown(e.packet.Src.Unmap(), fsm.Out); why != "" {
		return why
	}
	return e.whyEndUnknown(e.packet.Dst.Unmap(), fsm.In)
}

func (e *explainer) whyEndUnknown(addr netip.Addr, d fsm.Direction) string {
	if !e.unclaimed(addr) {
		return ""
	}
	var candidates []string
	for id, nics := range e.local.NICs.All() {
		vm, known := e.view.VM(id)
		if !known || hasAddress(vm, nics) {
			continue
		}
		if block := e.blockIfHolder(vm, addr, d); block != "" {
			candidates = append(candidates, "VM "+id+" with block "+block)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	return fmt.Sprintf("%s may belong to a VM whose addresses are not known, such as %s", addr, slices.Min(candidates))
}

// unclaimed reports whether a VM may have an address without the fleet knowing it.
func (e *explainer) unclaimed(addr netip.Addr) bool {
	if !addr.IsGlobalUnicast() || e.guards.addresses.Contains(addr) {
		return false
	}
	single := netip.PrefixFrom(addr, addr.BitLen())
	for range e.vmsAt(single) {
		return false
	}
	own := shared.OwnPrefixes(e.view)
	return len(own) == 0 || e.view.Private(single) || slices.ContainsFunc(own, single.Overlaps)
}

// hasAddress reports whether the log or this node's hypervisor knows an address of a VM, other than a link-local one.
func hasAddress(vm *fsm.VM, nics []fsm.NIC) bool {
	return slices.ContainsFunc(vm.AllAddresses(), func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() }) ||
		slices.ContainsFunc(nics, func(n fsm.NIC) bool { return slices.ContainsFunc(n.Addresses, netip.Addr.IsGlobalUnicast) })
}

// blockIfHolder returns a block that would act on the packet at a VM's interfaces if the VM had the address at one end, or "".
func (e *explainer) blockIfHolder(vm *fsm.VM, addr netip.Addr, d fsm.Direction) string {
	if here, _ := e.links(vm); !here {
		return ""
	}
	supposed := explainer{view: e.view, local: e.local, packet: e.packet, guards: e.guards}
	supposed.ofVM(vm, addr, d)
	for _, h := range supposed.blocks {
		if h.Treats {
			return h.Block
		}
	}
	return ""
}
