package guests

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/text"
)

// addressReview corrects the addresses in one report by what only the registry knows: who else has them. It remembers what the result
// depends on.
type addressReview struct {
	examined *netipx.IPSet   // the addresses that were looked up; nil if there were none
	rivals   map[string]bool // the VMs that had one of them
}

// outdatedBy reports whether an event can change the result.
func (r *addressReview) outdatedBy(e *fsm.Event) bool {
	switch {
	case e.Type == fsm.EventFleetUpgraded:
		return true
	case r.examined == nil:
		return false
	case e.VM != nil:
		return r.rivals[e.VM.ID] || slices.ContainsFunc(e.VM.AllAddresses(), r.examined.OverlapsPrefix)
	}
	return e.Node != nil || e.Object != nil && e.Object.Kind == fsm.ObjectNetwork
}

// reviewAddresses returns the corrected VMs. It does not change its argument.
func reviewAddresses(view *fsm.View, vms []inventory.VM) ([]inventory.VM, addressReview) {
	needsReview := func(vm inventory.VM) bool {
		return vm.ClonesInherit || len(vm.Assignments) > 0 || vm.AddressError != ""
	}
	if !slices.ContainsFunc(vms, needsReview) {
		return vms, addressReview{}
	}
	r := reviewer{view: view, rivals: map[string]bool{}, assignable: map[netip.Addr]bool{}}
	for n := range view.Members() {
		r.ofNodes = append(r.ofNodes, n.Addresses...)
		for _, gateway := range n.Gateways {
			if _, found := slices.BinarySearchFunc(n.AssignableGateways, gateway, netip.Addr.Compare); found {
				r.assignable[gateway] = true
			} else {
				r.ofNodes = append(r.ofNodes, gateway)
			}
		}
	}
	slices.SortFunc(r.ofNodes, netip.Addr.Compare)
	vms = slices.Clone(vms)
	for i := range vms {
		vm := &vms[i]
		vm.NICs, vm.Hints, vm.Assignments = slices.Clone(vm.NICs), slices.Clip(vm.Hints), r.credible(vm)
		if known, ok := view.VM(vm.ID); ok && vm.AddressError != "" {
			keepAddresses(vm, known)
		}
		if vm.ClonesInherit {
			r.separateInherited(vm)
		}
	}
	examined, _ := r.examined.IPSet() // it only fails for invalid prefixes, which it leaves out
	return vms, addressReview{examined: examined, rivals: r.rivals}
}

// reviewer builds an addressReview.
type reviewer struct {
	view       *fsm.View
	ofNodes    []netip.Addr        // sorted addresses of nodes and their gateways, except the assignable ones
	assignable map[netip.Addr]bool // gateways that a platform may give to a VM
	examined   netipx.IPSetBuilder
	rivals     map[string]bool
}

// hasRival reports whether another customer's VM has a public address in p, among those that addressesOf returns. A VM with one of vm's
// MAC addresses is the same machine under another id.
func (r *reviewer) hasRival(vm *inventory.VM, p netip.Prefix, addressesOf func(*fsm.VM) []netip.Prefix) bool {
	if r.view.Private(p) {
		return false
	}
	r.examined.AddPrefix(p)
	owner := vm.Owner
	if known, ok := r.view.VM(vm.ID); ok {
		owner = cmp.Or(owner, known.Owner)
	}
	for other := range r.view.VMsWithin(p) {
		sameCustomer := other.ID == vm.ID || owner != "" && other.Owner == owner || shareMAC(vm.NICs, other.NICs)
		if !sameCustomer && slices.ContainsFunc(addressesOf(other.WithoutReported()), p.Overlaps) {
			r.rivals[other.ID] = true
			return true
		}
	}
	return false
}

func shareMAC(a, b []fsm.NIC) bool {
	return slices.ContainsFunc(a, func(n fsm.NIC) bool {
		return n.MAC != fsm.MAC{} && slices.ContainsFunc(b, func(other fsm.NIC) bool { return other.MAC == n.MAC })
	})
}

func (r *reviewer) containsNode(p netip.Prefix) bool {
	i, _ := slices.BinarySearchFunc(r.ofNodes, p.Addr(), netip.Addr.Compare)
	return i < len(r.ofNodes) && p.Contains(r.ofNodes[i])
}

// credible returns the assignments of a VM that the registry does not contradict.
func (r *reviewer) credible(vm *inventory.VM) (list []fsm.Assignment) {
	for _, a := range vm.Assignments {
		switch {
		case !a.Prefix.IsSingleIP():
			if r.containsNode(a.Prefix) || r.hasRival(vm, a.Prefix, nicAddresses) {
				a.Use = fsm.UseAllowed // the VM shares this network with others
			}
		case r.containsNode(a.Prefix): // a forwarded port does not make the node's address the VM's
			continue
		case !a.Held() && r.assignable[a.Prefix.Addr()]: // a customer can't choose a router's address
			continue
		case !a.Held() && r.hasRival(vm, a.Prefix, (*fsm.VM).HeldAddresses): // a guest can ask DHCP for its neighbour's address
			continue
		}
		list = append(list, a)
	}
	return list
}

// separateInherited takes the addresses that another customer's VM has too out of a VM's NICs, so that its block does not drop them. It is
// not known which VM is the clone, so both remain holders. The hint keeps the VM restricted by anti-spoofing, as an assignment would not.
func (r *reviewer) separateInherited(vm *inventory.VM) {
	for i, nic := range vm.NICs {
		if nic.Tap == "" {
			continue
		}
		vm.NICs[i].Addresses = nil
		for _, a := range nic.Addresses {
			p := netip.PrefixFrom(a, a.BitLen())
			if !r.hasRival(vm, p, configuredAddresses) {
				vm.NICs[i].Addresses = append(vm.NICs[i].Addresses, a)
				continue
			}
			vm.Hints = append(vm.Hints, inventory.Hint{NIC: i, Address: a})
			vm.Assignments = append(vm.Assignments, fsm.Assignment{Prefix: p, Use: fsm.UseOnNIC})
		}
	}
}

// nicAddresses returns the addresses of a VM's NICs, without hints.
func nicAddresses(vm *fsm.VM) []netip.Prefix { return (&fsm.VM{NICs: vm.NICs}).OwnAddresses() }

// configuredAddresses adds to nicAddresses those that separateInherited may have taken out.
func configuredAddresses(vm *fsm.VM) []netip.Prefix {
	list := nicAddresses(vm)
	for _, a := range vm.Assignments {
		if a.Source == fsm.SourceHypervisor && a.Use == fsm.UseOnNIC && a.Prefix.IsSingleIP() {
			list = append(list, a.Prefix)
		}
	}
	return list
}

// keepAddresses adds what the registry has from earlier reports.
func keepAddresses(vm *inventory.VM, known *fsm.VM) {
	for _, a := range known.Assignments {
		if a.Source == fsm.SourceHypervisor {
			vm.Assignments = append(vm.Assignments, a)
		}
	}
	if !vm.ClonesInherit {
		return // without separateInherited, a block could drop an outdated address that another VM has by now
	}
	for i, nic := range vm.NICs {
		if k := slices.IndexFunc(known.NICs, func(n fsm.NIC) bool { return n.MAC == nic.MAC && !n.Hinted() }); k >= 0 {
			all := slices.Concat(nic.Addresses, known.NICs[k].Addresses)
			slices.SortFunc(all, netip.Addr.Compare)
			vm.NICs[i].Addresses = slices.Compact(all)
		}
	}
}

// decideAssignments returns the op that stores a VM's assignments. Only the node that has the VM does so. reports is as for ownerDiffers.
func (o *Observer) decideAssignments(known *fsm.VM, vm inventory.VM, reports bool) (op fsm.AssignAddresses, due bool) {
	here := known != nil && known.Node == o.node && known.State != fsm.VMMigrating
	if vm.Phase == fsm.PhaseIncoming || !reports && !here {
		return op, false
	}
	return cmp.Or(known, &fsm.VM{ID: vm.ID}).Assign(fsm.SourceHypervisor, vm.Assignments)
}

// UnreadableAddresses says which sources of addresses the driver can't read, "" if there are none.
func (o *Observer) UnreadableAddresses() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	var reasons []string
	for _, vm := range o.report.VMs {
		if vm.AddressError != "" {
			reasons = append(reasons, vm.AddressError)
		}
	}
	slices.Sort(reasons)
	return text.FirstFew(slices.Compact(reasons), 3, "; ")
}
