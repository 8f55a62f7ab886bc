package guests

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// An inventory.Hint is an address that the customer of a VM may have invented. hints decides which of these addresses are shown for the VM.
// A block of the VM never drops these addresses (fsm.NetworkHint). But anti-spoofing lets the VM use them, so a hint must not give it the
// address of another VM. hints is part of the observer, whose mu guards it.
type hints struct {
	asked map[netip.Addr][]string // VMs here by the addresses of their hints
	vms   map[string]*hinted      // what was decided, by VM
}

// hinted is the decision about the hints of one VM.
type hinted struct {
	alone   map[netip.Addr]bool   // the registry had the address for this VM, and for no other
	refused map[netip.Addr]string // the node, VM or account that has the address, as text for messages
	shared  bool                  // the registry has one of the addresses for another VM as well
}

// ask records the hints in a new report. It forgets the decisions about VMs that have none any more.
func (h *hints) ask(vms []inventory.VM) {
	h.asked = make(map[netip.Addr][]string)
	for _, vm := range vms {
		for _, hint := range vm.Hints {
			h.asked[hint.Address] = append(h.asked[hint.Address], vm.ID)
		}
	}
	maps.DeleteFunc(h.vms, func(id string, _ *hinted) bool {
		vm, here := findVM(vms, id)
		return !here || len(vm.Hints) == 0
	})
}

// concernedBy returns the VMs whose hints must be decided again after an event.
func (h *hints) concernedBy(e *fsm.Event) (ids []string) {
	var addresses []netip.Prefix
	switch {
	case len(h.asked) == 0:
		return nil
	case e.VM != nil:
		addresses = e.VM.AllAddresses()
	case e.Object != nil && e.Object.Kind == shared.AccountAddresses.Name():
		account, _ := shared.AccountAddresses.Decode(e.Object)
		for _, a := range account.Addresses {
			addresses = append(addresses, a.Prefix)
		}
	default:
		return nil
	}
	for id, known := range h.vms {
		if known.shared || len(known.refused) > 0 {
			ids = append(ids, id)
		}
	}
	for _, p := range addresses {
		if p.IsSingleIP() {
			ids = append(ids, h.asked[p.Addr()]...)
			continue
		}
		for a, of := range h.asked {
			if p.Contains(a) {
				ids = append(ids, of...)
			}
		}
	}
	return ids
}

// withHints returns the interfaces of a VM on this node, with an additional interface for the accepted hints. known is the VM in the
// registry, or nil.
func (h *hints) withHints(view *fsm.View, known *fsm.VM, vm inventory.VM) []fsm.NIC {
	if len(vm.Hints) == 0 || vm.Phase == fsm.PhaseIncoming { // the registry keeps the interfaces of an arriving guest
		return vm.NICs
	}
	before, now := h.vms[vm.ID], &hinted{alone: map[netip.Addr]bool{}, refused: map[netip.Addr]string{}}
	if before == nil {
		before = now
	}
	hint := fsm.NIC{Network: fsm.NetworkHint}
	for _, asked := range vm.Hints {
		if now.takes(view, known, &vm, asked.Address, before.alone[asked.Address]) {
			hint.Addresses = append(hint.Addresses, asked.Address)
		}
	}
	if h.vms == nil {
		h.vms = make(map[string]*hinted)
	}
	h.vms[vm.ID] = now
	if len(hint.Addresses) == 0 || len(vm.NICs) == fsm.MaxNICs {
		return vm.NICs
	}
	return append(slices.Clip(vm.NICs), hint)
}

// takes reports whether the VM gets the address of a hint, and records the reason. alone says that the registry had the address only for
// this VM at the last decision.
func (h *hinted) takes(view *fsm.View, known *fsm.VM, vm *inventory.VM, a netip.Addr, alone bool) bool {
	has := known != nil && slices.ContainsFunc(known.NICs, func(n fsm.NIC) bool { return slices.Contains(n.Addresses, a) })
	if holds(vm.Assignments, a) || known != nil && holds(known.WithoutReported().Assignments, a) {
		h.alone[a] = true // so the VM yields to the next holder
		return true
	}
	if node := nodeWith(view, a); node != "" {
		h.refused[a] = "node " + node
		return false
	}
	if account := otherAccountWith(view, known, vm, a); account != "" {
		h.refused[a] = "account " + account
		return false
	}
	other, certain := otherWith(view, known, vm.ID, a)
	switch {
	case other == nil:
		h.alone[a] = has
		return true
	case has && !certain && !alone:
		// Both VMs had the address when this agent started, which a stored registry may contain. It is not known which of them
		// owns the address. If both lost it, anti-spoofing could cut off the owner.
		h.shared = true
		return true
	}
	// The other VM had the address first, or an administrator or a platform has given it the address since.
	h.refused[a] = "VM " + other.ID
	return false
}

func holds(assignments []fsm.Assignment, a netip.Addr) bool {
	return slices.ContainsFunc(assignments, func(one fsm.Assignment) bool { return one.Held() && one.Prefix.Contains(a) })
}

// otherAccountWith returns another customer's account that holds a public address without a VM, "" if there is none.
func otherAccountWith(view *fsm.View, known *fsm.VM, vm *inventory.VM, a netip.Addr) string {
	for _, holder := range shared.AccountsWith(view, a) {
		isOwner := holder.Account == vm.Owner || known != nil && holder.Account == known.Owner
		if !isOwner && !view.Private(netip.PrefixFrom(a, a.BitLen())) {
			return holder.Account
		}
	}
	return ""
}

// otherWith returns another VM that has an address, and whether that is certain because it was declared or assigned. It prefers such a VM.
// It ignores private addresses, which any customer may use, and VMs of the same account, which may share a failover address.
func otherWith(view *fsm.View, known *fsm.VM, id string, a netip.Addr) (other *fsm.VM, certain bool) {
	single := netip.PrefixFrom(a, a.BitLen())
	if view.Private(single) {
		return nil, false
	}
	for vm := range view.VMsWithin(single) {
		if vm.ID == id || known != nil && known.Owner != "" && vm.Owner == known.Owner {
			continue
		}
		if vm = vm.WithoutReported(); !slices.ContainsFunc(vm.AllAddresses(), single.Overlaps) {
			continue // a typo in billing must not take a hint away, and with it the VM's pass through anti-spoofing
		}
		certain = holds(vm.Assignments, a) || slices.ContainsFunc(vm.DeclaredInUse(), func(p netip.Prefix) bool { return p.Contains(a) })
		if other == nil || certain || vm.ID < other.ID {
			other = vm
		}
		if certain {
			break
		}
	}
	return other, certain
}

// nodeWith returns the node that has an address, or whose gateway has it.
func nodeWith(view *fsm.View, a netip.Addr) string {
	for n := range view.Nodes() {
		if n.Member() && (slices.Contains(n.Addresses, a) || slices.Contains(n.Gateways, a)) {
			return n.ID
		}
	}
	return ""
}

// RefusedHints describes the hints that were not accepted.
func (o *Observer) RefusedHints() (texts []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	h := &o.hints
	for _, id := range slices.Sorted(maps.Keys(h.vms)) {
		for _, a := range slices.SortedFunc(maps.Keys(h.vms[id].refused), netip.Addr.Compare) {
			texts = append(texts, fmt.Sprintf("%s is the address of %s, and VM %s names it in a field that its customer may write", a,
				h.vms[id].refused[a], id))
		}
	}
	return texts
}
